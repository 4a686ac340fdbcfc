// The clients on Jedis and Lettuce. tests/harness/redis_failover.py describes their input and output.

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.SslOptions;

// TLS trusts the store that the property javax.net.ssl.trustStore names.
public class FailoverClient {
    static final List<String> SENTINELS = List.of(System.getenv("SENTINELS").split(","));
    static final String USER = System.getenv("REDIS_USER");
    static final String PASSWORD = System.getenv("REDIS_PASSWORD");

    static void report(String kind, Object value) {
        System.out.println(System.currentTimeMillis() + " " + kind + " " + value);
    }

    static Map<String, Runnable> jedis(String name) {
        var builder = RedisSentinelClient.builder()
            .masterName("mymaster")
            .sentinels(SENTINELS.stream().map(HostAndPort::from).collect(Collectors.toSet()));
        if (USER != null) {
            var secure = DefaultJedisClientConfig.builder()
                .user(USER).password(PASSWORD).sslOptions(SslOptions.defaults());
            builder.clientConfig(secure.build()).sentinelClientConfig(secure.build());
        }
        var client = builder.build();
        return Map.of(
            "count", () -> report("count", client.incr("count:" + name)),
            "listen", () -> client.subscribe(new JedisPubSub() {
                @Override
                public void onMessage(String channel, String message) {
                    report("listen", message);
                }
            }, "news"),
            "pop", () -> {
                var popped = client.blpop(30, "jobs:" + name);
                if (popped != null) {
                    report("pop", popped.get(1));
                }
            });
    }

    static Map<String, Runnable> lettuce(String name) {
        var uri = RedisURI.create("redis-sentinel://" + String.join(",", SENTINELS) + "#mymaster");
        if (USER != null) {
            uri.setSsl(true);
            uri.setAuthentication(USER, PASSWORD);
            uri.getSentinels().forEach(sentinel -> sentinel.setAuthentication(USER, PASSWORD));
        }
        var client = RedisClient.create(uri);
        var commands = client.connect().sync();
        var blocking = client.connect().sync();
        var subscriber = client.connectPubSub();
        subscriber.addListener(new RedisPubSubAdapter<>() {
            @Override
            public void message(String channel, String message) {
                report("listen", message);
            }
        });
        return Map.of(
            "count", () -> report("count", commands.incr("count:" + name)),
            "listen", () -> {
                subscriber.sync().subscribe("news");
                while (true) {
                    LockSupport.park();
                }
            },
            "pop", () -> {
                var popped = blocking.blpop(30, "jobs:" + name);
                if (popped != null) {
                    report("pop", popped.getValue());
                }
            });
    }

    static void repeat(String role, Runnable step) {
        while (true) {
            try {
                step.run();
            } catch (RuntimeException error) {
                report(role + "-error", error);
            }
            LockSupport.parkNanos(100_000_000);
        }
    }

    public static void main(String[] words) {
        var steps = words[0].equals("Jedis") ? jedis(words[0]) : lettuce(words[0]);
        Arrays.stream(words).skip(1).forEach(role -> new Thread(() -> repeat(role, steps.get(role))).start());
    }
}
