mock_provider "helm" {}
mock_provider "kubernetes" {}

variables {
  registry = "registry.example/kvstore"
}

run "variables_become_values_of_the_chart" {
  command = plan

  variables {
    name      = "shop"
    nodes     = 5
    image_tag = "1.0"
    storage   = { size = "1Ti", class = "fast" }
    tls       = { secret = "own-ca", extra_hosts = ["kv.example"] }
    backup    = { secret = "s3", region = "eu-west-1" }
  }

  assert {
    condition     = yamldecode(helm_release.this.values[0]) == yamldecode(file("tests/values.yaml"))
    error_message = "The values differ from tests/values.yaml."
  }

  assert {
    condition     = fileexists("${helm_release.this.chart}/Chart.yaml")
    error_message = "The chart is not where the module looks for it."
  }
}

run "wrong_variables_are_refused" {
  command = plan

  variables {
    name     = "My Store"
    nodes    = 3.5
    registry = "https://registry.example"
    storage  = { size = "10GB" }
  }

  expect_failures = [var.name, var.nodes, var.registry, var.storage]
}
