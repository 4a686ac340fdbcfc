# This has a state of its own: in one with ../cluster, `destroy` could end the access before the release.

provider "aws" {
  region = var.region
}

data "aws_eks_cluster" "this" {
  name = var.name
}

locals {
  authority = base64decode(data.aws_eks_cluster.this.certificate_authority[0].data)
  # A token lasts 15 minutes, and an upgrade may take longer.
  login = {
    api_version = "client.authentication.k8s.io/v1beta1"
    command     = "aws"
    args        = ["eks", "get-token", "--cluster-name", var.name, "--region", var.region, "--output", "json"]
  }
  production = yamldecode(file("${path.module}/../../../../k8s/helm/production-values.yaml"))
}

provider "kubernetes" {
  host                   = data.aws_eks_cluster.this.endpoint
  cluster_ca_certificate = local.authority

  exec {
    api_version = local.login.api_version
    command     = local.login.command
    args        = local.login.args
  }
}

provider "helm" {
  kubernetes = {
    host                   = data.aws_eks_cluster.this.endpoint
    cluster_ca_certificate = local.authority
    exec                   = local.login
  }
}

resource "kubernetes_storage_class_v1" "gp3" {
  metadata {
    name = "kvstore-gp3"
  }

  storage_provisioner    = "ebs.csi.aws.com"
  volume_binding_mode    = "WaitForFirstConsumer"
  reclaim_policy         = "Retain"
  allow_volume_expansion = true
  parameters             = { type = "gp3", encrypted = "true", tagSpecification_1 = "kvstore=${var.name}" }
}

module "kvstore" {
  source = "../../../modules/kvstore"

  registry  = var.registry
  image_tag = var.image_tag
  nodes     = var.nodes
  storage   = { size = var.storage_size, class = kubernetes_storage_class_v1.gp3.metadata[0].name }
  backup    = var.backup_secret == null ? null : { secret = var.backup_secret, region = var.region }
  values    = merge({ oneNodePerMachine = true, resources = local.production.resources }, var.values)
}
