output "host" {
  description = "The name of the Service within Kubernetes."
  value       = "${helm_release.this.name}.${local.namespace}.svc"
}

output "admin_secret" {
  description = "The Secret with the first password of admin."
  value       = coalesce(var.admin_secret, "${var.name}-admin")
}

output "ca_secret" {
  description = "The Secret whose ca.crt clients trust."
  value       = coalesce(var.tls.secret, "${var.name}-ca")
}
