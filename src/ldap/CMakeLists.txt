kvstore_module(ldap DEPS base async env metrics security EXTERNAL ldap lber)
