"""The parts of `kvstore.spark` that need no pyspark. A Spark type is in the form of `DataType.jsonValue()`."""
