kvstore_module(crypto DEPS base EXTERNAL cjose jansson pkcs11 ssl crypto)
