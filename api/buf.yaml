version: v2
lint:
  use:
    - STANDARD
  # etcd has chosen these names.
  ignore: [etcd]
  # ExecuteAtomic differs from Execute only in its name, which an older server refuses.
  ignore_only:
    RPC_REQUEST_RESPONSE_UNIQUE: [kvstore/v1/transaction.proto]
    RPC_REQUEST_STANDARD_NAME: [kvstore/v1/transaction.proto]
    RPC_RESPONSE_STANDARD_NAME: [kvstore/v1/transaction.proto]
breaking:
  use:
    - FILE
