import java.net.URI;
import java.util.Scanner;
import org.redisson.Redisson;
import org.redisson.api.*;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

public class RedissonMail {
    public static void main(String[] arguments) {
        var url = URI.create(System.getenv("REDIS_URL"));
        var config = new Config().setCodec(StringCodec.INSTANCE);
        config.useSingleServer().setAddress("redis://" + url.getAuthority())
            .setDatabase(Integer.parseInt(url.getPath().substring(1))).setTimeout(15_000);
        RedissonClient redisson = Redisson.create(config);

        if (arguments.length > 0) {
            for (int i = 0; i < 4; i++) new Thread(() -> work(redisson)).start();
        } else {
            new Scanner(System.in).tokens().forEach(number -> {
                redisson.getBlockingQueue("mail").add(number);
                System.out.println("queued " + number);
            });
            redisson.shutdown();
        }
    }

    static void work(RedissonClient redisson) {
        RBlockingQueue<String> queue = redisson.getBlockingQueue("mail");
        RMap<String, String> totals = redisson.getMap("totals");
        RLock lock = redisson.getLock("lock");
        while (true) {
            String number = queue.takeAsync().toCompletableFuture().join();
            lock.lock();
            try {
                totals.put("sent", "" + (Long.parseLong(totals.getOrDefault("sent", "0")) + 1));
            } finally {
                lock.unlock();
            }
            System.out.println("sent " + number);
        }
    }
}
