variable "region" {
  description = "The region of AWS."
  type        = string
}

variable "name" {
  description = "The name of the EKS cluster."
  type        = string
  default     = "kvstore-production"
}

variable "zones" {
  description = "Availability zones. Null: a, b and c of the region."
  type        = list(string)
  default     = null
}

variable "api_cidrs" {
  description = "The networks that may reach the Kubernetes API. Include the one that applies ../store."
  type        = list(string)
}

variable "machines_per_zone" {
  description = "Each node of kvstore needs a machine of its own."
  type        = number
  default     = 2
}
