mock_provider "helm" {}
mock_provider "kubernetes" {}

mock_provider "aws" {
  mock_data "aws_eks_cluster" {
    defaults = { certificate_authority = [{ data = "bW9jaw==" }] }
  }
}

run "the_variables_of_the_guide_make_a_release" {
  variables {
    region        = "eu-west-1"
    registry      = "registry.example/kvstore"
    backup_secret = "s3"
  }

  assert {
    condition     = output.host == "kvstore.kvstore.svc"
    error_message = "The guide names this host."
  }

  assert {
    condition     = kubernetes_storage_class_v1.gp3.reclaim_policy == "Retain"
    error_message = "Volumes must outlive destroy."
  }
}
