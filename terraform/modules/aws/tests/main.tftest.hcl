mock_provider "aws" {
  mock_resource "aws_iam_role" {
    defaults = { arn = "arn:aws:iam::123456789012:role/mock" }
  }
}

variables {
  name      = "shop"
  zones     = ["eu-west-1a", "eu-west-1b", "eu-west-1c"]
  api_cidrs = []
}

run "each_zone_has_its_own_machines_and_nothing_is_public" {
  command = plan

  assert {
    condition     = alltrue([for zone in var.zones : one(aws_eks_node_group.zone[zone].subnet_ids) == aws_subnet.private[zone].id])
    error_message = "A node group must lie in its zone's private subnet alone."
  }

  assert {
    condition     = !aws_eks_cluster.this.vpc_config[0].endpoint_public_access
    error_message = "Without api_cidrs the API must be private."
  }
}

run "wrong_variables_are_refused" {
  command = plan

  variables {
    zones             = ["eu-west-1a", "eu-west-1b"]
    api_cidrs         = ["office"]
    vpc_cidr          = "10.0.0.0/28"
    machines_per_zone = 0
  }

  expect_failures = [var.zones, var.api_cidrs, var.vpc_cidr, var.machines_per_zone]
}
