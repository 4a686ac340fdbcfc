mock_provider "aws" {
  mock_resource "aws_iam_role" {
    defaults = { arn = "arn:aws:iam::123456789012:role/mock" }
  }
}

run "the_variables_of_the_guide_make_a_plan" {
  command = plan

  variables {
    region    = "eu-west-1"
    api_cidrs = ["203.0.113.0/24"]
  }

  assert {
    condition     = output.cluster_name == "kvstore-production"
    error_message = "../store looks for this name."
  }
}
