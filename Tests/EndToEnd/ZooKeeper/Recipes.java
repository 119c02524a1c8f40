import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;

/** The program of the script `curator`. It uses the recipes until its input ends, and then checks their results. */
public class Recipes {
    static final int CLIENTS = 5;
    static final AtomicInteger holders = new AtomicInteger();
    static final AtomicInteger increments = new AtomicInteger();
    static final AtomicInteger suspensions = new AtomicInteger();
    static final Map<String, String> written = new ConcurrentHashMap<>();
    static final List<Thread> threads = new ArrayList<>();
    static volatile boolean isRunning = true;

    interface Step {
        void run() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        List<CuratorFramework> clients = new ArrayList<>();
        List<LeaderLatch> latches = new ArrayList<>();
        List<CuratorCache> caches = new ArrayList<>();
        for (int index = 0; index < CLIENTS; index++) {
            CuratorFramework client = connect(arguments[0]);
            clients.add(client);
            latches.add(new LeaderLatch(client, "/latch", "client-" + index));
            latches.get(index).start();
            caches.add(CuratorCache.build(client, "/cached"));
            caches.get(index).start();
        }
        CuratorFramework first = clients.get(0);
        first.create().forPath("/counter", "0".getBytes());
        first.create().forPath("/cached");
        for (CuratorFramework client : clients) {
            InterProcessMutex mutex = new InterProcessMutex(client, "/mutex");
            repeat(() -> increment(client, mutex));
        }
        Random random = new Random(1);
        repeat(() -> changeCachedNode(first, random));

        System.in.readAllBytes();
        isRunning = false;
        for (Thread thread : threads) thread.join();
        increment(first, new InterProcessMutex(first, "/mutex"));
        for (CuratorCache cache : caches) waitFor(() -> contents(cache).equals(written), "a cache to be current");
        passLeadershipOn(latches);
        System.out.printf("checked %d increments, %d caches and %d latches after %d lost connections%n",
            increments.get(), CLIENTS, CLIENTS, suspensions.get());
        System.exit(0);
    }

    static CuratorFramework connect(String hosts) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(hosts, 15_000, 15_000, new RetryForever(100));
        client.getConnectionStateListenable().addListener((source, state) -> {
            if (state == ConnectionState.SUSPENDED) suspensions.incrementAndGet();
            check(state != ConnectionState.LOST, "a session was lost");
        });
        client.start();
        client.blockUntilConnected();
        return client;
    }

    /** Only the mutex protects the counter: the write names no version. */
    static void increment(CuratorFramework client, InterProcessMutex mutex) throws Exception {
        mutex.acquire();
        check(holders.incrementAndGet() == 1, "two clients hold the mutex");
        int value = Integer.parseInt(new String(client.getData().forPath("/counter")));
        check(value == increments.get(), "the holder of the mutex read a stale counter");
        client.setData().forPath("/counter", String.valueOf(value + 1).getBytes());
        if (increments.incrementAndGet() % 100 == 0) System.out.println("progress");
        holders.decrementAndGet();
        mutex.release();
    }

    static void changeCachedNode(CuratorFramework client, Random random) throws Exception {
        String path = "/cached/" + random.nextInt(200), value = String.valueOf(random.nextLong());
        if (random.nextInt(3) == 0) {
            client.delete().quietly().forPath(path);
            written.remove(path);
        } else {
            client.create().orSetData().forPath(path, value.getBytes());
            written.put(path, value);
        }
        Thread.sleep(20);
    }

    static Map<String, String> contents(CuratorCache cache) {
        Map<String, String> contents = new TreeMap<>();
        cache.stream().forEach(node -> contents.put(node.getPath(), new String(node.getData())));
        contents.remove("/cached");
        return contents;
    }

    /** Closes the leader's latch again and again: each of the others must lead once, and alone. */
    static void passLeadershipOn(List<LeaderLatch> latches) throws Exception {
        while (!latches.isEmpty()) {
            waitFor(() -> latches.stream().anyMatch(LeaderLatch::hasLeadership), "a latch to lead");
            Thread.sleep(200);
            List<LeaderLatch> leaders = latches.stream().filter(LeaderLatch::hasLeadership).toList();
            check(leaders.size() == 1, leaders.size() + " latches lead");
            leaders.get(0).close();
            latches.remove(leaders.get(0));
        }
    }

    static void repeat(Step step) {
        Thread thread = new Thread(() -> {
            try {
                while (isRunning) step.run();
            } catch (Exception error) {
                throw new IllegalStateException(error);
            }
        });
        threads.add(thread);
        thread.start();
    }

    static void waitFor(Callable<Boolean> condition, String what) throws Exception {
        for (int attempt = 0; !condition.call(); attempt++) {
            check(attempt < 300, "timed out waiting for " + what);
            Thread.sleep(100);
        }
    }

    /** Halts the program, since Curator catches what its listeners throw. */
    static void check(boolean condition, String complaint) {
        if (condition) return;
        System.out.println("failed: " + complaint);
        Runtime.getRuntime().halt(1);
    }
}
