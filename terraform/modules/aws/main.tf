# An EKS cluster that suits kvstore.

resource "aws_eks_cluster" "this" {
  name                      = var.name
  version                   = var.kubernetes_version
  role_arn                  = aws_iam_role.this["cluster"].arn
  enabled_cluster_log_types = ["audit", "authenticator"]

  access_config {
    authentication_mode                         = "API"
    bootstrap_cluster_creator_admin_permissions = true
  }

  # EKS cannot move its control plane to other zones later.
  vpc_config {
    subnet_ids              = [for zone, index in local.zones : aws_subnet.private[zone].id if index < 3]
    endpoint_private_access = true
    endpoint_public_access  = length(var.api_cidrs) > 0
    public_access_cidrs     = length(var.api_cidrs) > 0 ? var.api_cidrs : null
  }

  depends_on = [aws_iam_role_policy_attachment.this]
}

# A volume stays in its zone. One group over all zones could leave it without a machine.
resource "aws_eks_node_group" "zone" {
  for_each = local.zones

  cluster_name           = aws_eks_cluster.this.name
  node_group_name_prefix = "${each.key}-"
  version                = aws_eks_cluster.this.version
  node_role_arn          = aws_iam_role.this["machine"].arn
  subnet_ids             = [aws_subnet.private[each.key].id]
  ami_type               = "AL2023_x86_64_STANDARD"
  instance_types         = [var.instance_type]

  scaling_config {
    min_size     = var.machines_per_zone
    desired_size = var.machines_per_zone
    max_size     = var.machines_per_zone + 1
  }

  update_config {
    max_unavailable = 1
  }

  lifecycle {
    create_before_destroy = true
  }

  depends_on = [aws_route_table_association.private, aws_eks_addon.network]
}

# Without this setting, EKS ignores the chart's NetworkPolicy.
resource "aws_eks_addon" "network" {
  cluster_name                = aws_eks_cluster.this.name
  addon_name                  = "vpc-cni"
  configuration_values        = jsonencode({ enableNetworkPolicy = "true" })
  resolve_conflicts_on_create = "OVERWRITE"
}

resource "aws_eks_addon" "pod_identity" {
  cluster_name = aws_eks_cluster.this.name
  addon_name   = "eks-pod-identity-agent"
}

resource "aws_eks_addon" "volumes" {
  cluster_name = aws_eks_cluster.this.name
  addon_name   = "aws-ebs-csi-driver"

  pod_identity_association {
    service_account = "ebs-csi-controller-sa"
    role_arn        = aws_iam_role.this["volumes"].arn
  }

  depends_on = [aws_eks_node_group.zone, aws_eks_addon.pod_identity]
}
