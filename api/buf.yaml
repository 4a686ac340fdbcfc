version: v2
lint:
  use:
    - STANDARD
  # etcd has chosen these names.
  ignore: [etcd]
  # ExecuteAtomic differs from Execute only in its name, which an older server refuses.
  # The messages of feeds name the feed, since all services share one package.
  ignore_only:
    RPC_REQUEST_RESPONSE_UNIQUE: [kvstore/v1/transaction.proto]
    RPC_REQUEST_STANDARD_NAME: [kvstore/v1/transaction.proto, kvstore/v1/feed.proto]
    RPC_RESPONSE_STANDARD_NAME: [kvstore/v1/transaction.proto, kvstore/v1/feed.proto]
breaking:
  use:
    - FILE
