output "cluster_name" {
  description = "The name of the EKS cluster."
  value       = aws_eks_cluster.this.name
}

output "backup_url" {
  description = "The repository for `kvstore backup init`."
  value       = "s3://${aws_s3_bucket.backups.bucket}/${var.name}"
}

output "backup_key" {
  description = "The --key for `kvstore backup init`."
  value       = "awskms:${aws_kms_key.backups.arn}"
}

output "backup_user" {
  description = "The IAM user that may use the bucket and the key."
  value       = aws_iam_user.backups.name
}
