import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.watch.WatchEvent;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.LinkedBlockingQueue;

/** Keys, a transaction, a watch, a lease and a lock with jetcd. The argument is a node's URL. */
public final class Scenario {
    private static ByteSequence bytes(String text) {
        return ByteSequence.from(text, StandardCharsets.UTF_8);
    }

    public static void main(String[] arguments) throws Exception {
        try (Client client = Client.builder().endpoints(arguments[0]).build()) {
            KV keys = client.getKVClient();
            ByteSequence key = bytes("java/a");
            long revision = keys.put(key, bytes("1")).get().getHeader().getRevision();
            var events = new LinkedBlockingQueue<WatchEvent>();
            WatchOption option = WatchOption.builder().withRevision(revision + 1).withPrevKV(true).build();
            client.getWatchClient().watch(key, option, response -> events.addAll(response.getEvents()));

            long lease = client.getLeaseClient().grant(100).get().getID();
            Op put = Op.put(key, bytes("2"), PutOption.builder().withLeaseId(lease).build());
            Cmp isUnchanged = new Cmp(key, Cmp.Op.EQUAL, CmpTarget.modRevision(revision));
            assert keys.txn().If(isUnchanged).Then(put).commit().get().isSucceeded();
            assert events.take().getPrevKV().getValue().equals(bytes("1"));
            assert client.getLeaseClient().keepAliveOnce(lease).get().getTTL() == 100;
            ByteSequence held = client.getLockClient().lock(bytes("java-lock"), lease).get().getKey();

            client.getLeaseClient().revoke(lease).get();
            assert events.take().getEventType() == WatchEvent.EventType.DELETE;
            assert keys.get(held).get().getCount() == 0;
        }
        System.out.println("done");
    }
}
