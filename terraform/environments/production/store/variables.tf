variable "region" {
  description = "The region of AWS."
  type        = string
}

variable "name" {
  description = "The name of the EKS cluster."
  type        = string
  default     = "kvstore-production"
}

variable "registry" {
  description = "Where the images kvstore and operator were pushed."
  type        = string
}

variable "image_tag" {
  description = "The tag of the server's image. Empty: the chart's version."
  type        = string
  default     = ""
}

variable "nodes" {
  description = "The number of nodes."
  type        = number
  default     = 5
}

variable "storage_size" {
  description = "The size of each node's volume."
  type        = string
  default     = "100Gi"
}

variable "backup_secret" {
  description = "The name of a Secret with an access key of the backup user."
  type        = string
  default     = null
}

variable "values" {
  description = "Further values of the chart."
  type        = any
  default     = {}
}
