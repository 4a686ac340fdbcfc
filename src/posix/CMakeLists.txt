kvstore_module(posix CATCHES DEPS base async env metrics EXTERNAL boost uring)
