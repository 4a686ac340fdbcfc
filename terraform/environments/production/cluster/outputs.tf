output "cluster_name" {
  description = "The name of the EKS cluster."
  value       = module.aws.cluster_name
}

output "backup_url" {
  description = "The repository for `kvstore backup init`."
  value       = module.aws.backup_url
}

output "backup_key" {
  description = "The --key for `kvstore backup init`."
  value       = module.aws.backup_key
}

output "backup_user" {
  description = "The IAM user that may use the bucket and the key."
  value       = module.aws.backup_user
}
