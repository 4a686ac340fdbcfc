locals {
  roles = {
    cluster = { service = "eks.amazonaws.com", actions = ["sts:AssumeRole"] }
    machine = { service = "ec2.amazonaws.com", actions = ["sts:AssumeRole"] }
    volumes = { service = "pods.eks.amazonaws.com", actions = ["sts:AssumeRole", "sts:TagSession"] }
  }
  role_of_policy = {
    "AmazonEKSClusterPolicy"                = "cluster"
    "AmazonEKSWorkerNodePolicy"             = "machine"
    "AmazonEKS_CNI_Policy"                  = "machine"
    "AmazonEC2ContainerRegistryReadOnly"    = "machine"
    "service-role/AmazonEBSCSIDriverPolicy" = "volumes"
  }
}

resource "aws_iam_role" "this" {
  for_each = local.roles

  name = "${var.name}-${each.key}"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = each.value.actions, Principal = { Service = each.value.service } }]
  })
}

resource "aws_iam_role_policy_attachment" "this" {
  for_each = local.role_of_policy

  role       = aws_iam_role.this[each.value].name
  policy_arn = "arn:aws:iam::aws:policy/${each.key}"
}
