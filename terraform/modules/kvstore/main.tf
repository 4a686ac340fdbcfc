# kvstore on any Kubernetes. Secrets are only named here, so the state holds none.

locals {
  namespace = var.create_namespace ? kubernetes_namespace_v1.this[0].metadata[0].name : var.namespace

  values = {
    fullnameOverride = var.name
    replicaCount     = var.nodes
    image            = { repository = "${var.registry}/kvstore", tag = var.image_tag }
    secretsImage     = { repository = "${var.registry}/operator" }
    zone             = { enabled = var.zones }
    storage          = { size = var.storage.size, className = var.storage.class }
    auth             = { existingSecret = var.admin_secret }
    tls              = { existingSecret = var.tls.secret, extraHosts = var.tls.extra_hosts }
    envFromSecrets   = var.backup[*].secret
    config           = var.backup == null ? {} : { backup = { s3 = { region = var.backup.region } } }
  }
}

resource "kubernetes_namespace_v1" "this" {
  count = var.create_namespace ? 1 : 0

  metadata {
    name   = var.namespace
    labels = { "pod-security.kubernetes.io/enforce" = "restricted" }
  }
}

resource "helm_release" "this" {
  name      = var.name
  namespace = local.namespace
  chart     = "${path.module}/../../../k8s/helm/kvstore"
  values    = [yamlencode(local.values), yamlencode(var.values)]
  timeout   = 300 * var.nodes
}
