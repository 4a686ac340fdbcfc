variable "name" {
  description = "The name of the EKS cluster, and the prefix of all other names."
  type        = string

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{0,26}[a-z0-9]$", var.name))
    error_message = "name must begin with a letter and have 2 to 28 of a-z, 0-9 and -."
  }
}

variable "zones" {
  description = "Availability zones. Their order decides their subnets, so add new ones at the end."
  type        = list(string)

  validation {
    condition     = length(var.zones) >= 3 && length(var.zones) <= 6 && length(distinct(var.zones)) == length(var.zones)
    error_message = "zones must name 3 to 6 different zones; with two, one of them holds a majority."
  }
}

variable "api_cidrs" {
  description = "The networks that may reach the Kubernetes API from outside. Empty: none."
  type        = list(string)

  validation {
    condition     = alltrue([for cidr in var.api_cidrs : can(cidrnetmask(cidr))])
    error_message = "api_cidrs must hold IPv4 networks, such as 203.0.113.0/24."
  }
}

variable "vpc_cidr" {
  description = "The addresses of the network."
  type        = string
  default     = "10.40.0.0/16"

  validation {
    condition     = can(cidrnetmask(var.vpc_cidr)) && can(regex("/(1[6-9]|20)$", var.vpc_cidr))
    error_message = "vpc_cidr must be an IPv4 network from /16 to /20."
  }
}

variable "kubernetes_version" {
  description = "The version of EKS. From 1.35 on, pods learn their zone."
  type        = string
  default     = "1.35"
}

variable "instance_type" {
  description = "The type of the machines, which must be x86-64."
  type        = string
  default     = "m7i.xlarge"
}

variable "machines_per_zone" {
  description = "The size of each zone's node group."
  type        = number
  default     = 1

  validation {
    condition     = contains(range(1, 34), var.machines_per_zone)
    error_message = "machines_per_zone must be a whole number from 1 to 33."
  }
}
