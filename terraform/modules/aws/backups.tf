# The bucket keeps no versions, which would hold values that kvstore has erased.
resource "aws_s3_bucket" "backups" {
  bucket_prefix = "${var.name}-backups-"

  lifecycle {
    prevent_destroy = true
  }
}

resource "aws_s3_bucket_public_access_block" "backups" {
  bucket                  = aws_s3_bucket.backups.id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

resource "aws_kms_key" "backups" {
  description         = "Encrypts the backups of ${var.name}"
  enable_key_rotation = true

  lifecycle {
    prevent_destroy = true
  }
}

# Make this user's access key by hand, so that it stays out of the state.
resource "aws_iam_user" "backups" {
  name          = "${var.name}-backups"
  force_destroy = true
}

resource "aws_iam_user_policy" "backups" {
  user = aws_iam_user.backups.name
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      { Effect = "Allow", Action = ["s3:ListBucket"], Resource = aws_s3_bucket.backups.arn },
      {
        Effect   = "Allow"
        Action   = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"]
        Resource = "${aws_s3_bucket.backups.arn}/*"
      },
      {
        Effect    = "Allow"
        Action    = ["kms:Encrypt", "kms:Decrypt"]
        Resource  = aws_kms_key.backups.arn
        Condition = { StringEquals = { "kms:EncryptionContext:application" = "kvstore" } }
      },
    ]
  })
}
