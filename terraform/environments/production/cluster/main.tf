provider "aws" {
  region = var.region

  default_tags {
    tags = { application = "kvstore", environment = "production" }
  }
}

module "aws" {
  source = "../../../modules/aws"

  name              = var.name
  zones             = var.zones == null ? formatlist("${var.region}%s", ["a", "b", "c"]) : var.zones
  api_cidrs         = var.api_cidrs
  machines_per_zone = var.machines_per_zone
}
