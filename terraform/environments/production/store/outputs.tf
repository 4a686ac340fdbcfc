output "host" {
  description = "The name of the Service within Kubernetes."
  value       = module.kvstore.host
}
