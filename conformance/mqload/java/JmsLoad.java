// SPDX-License-Identifier: Apache-2.0

// OpenWire load client on the ActiveMQ Classic JMS client. Prints {"event":"start"} and then one result object.
// args: url destPrefix n warm size producers consumers queues window persistent rate
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import javax.jms.*;
import org.apache.activemq.*;

public class JmsLoad {
  public static void main(String[] a) throws Exception {
    String url = a[0], dest = a[1];
    int n = Integer.parseInt(a[2]), warm = Integer.parseInt(a[3]), size = Math.max(16, Integer.parseInt(a[4]));
    int np = Integer.parseInt(a[5]), nc = Integer.parseInt(a[6]), nq = Integer.parseInt(a[7]), window = Integer.parseInt(a[8]);
    boolean persistent = Boolean.parseBoolean(a[9]);
    int rate = Integer.parseInt(a[10]);
    ActiveMQConnectionFactory f = new ActiveMQConnectionFactory(url + "?jms.watchTopicAdvisories=false");
    f.setUseAsyncSend(window != 1);
    f.setAlwaysSyncSend(window == 1);
    f.setOptimizeAcknowledge(false);
    AtomicLong got = new AtomicLong();
    ConcurrentLinkedQueue<long[]> all = new ConcurrentLinkedQueue<>();
    CountDownLatch wl = new CountDownLatch(1), dl = new CountDownLatch(1);
    AtomicLong gw = new AtomicLong(), last = new AtomicLong();
    int perP = n / np, wp = warm / np;
    long total = (long) perP * np, wt = (long) wp * np;
    List<Connection> cs = new ArrayList<>();
    Semaphore e2e = new Semaphore(window == 0 ? 2000 : 1 << 29);
    for (int i = 0; i < nc; i++) {
      Connection c = f.createConnection();
      cs.add(c);
      Session s = c.createSession(false, ActiveMQSession.INDIVIDUAL_ACKNOWLEDGE);
      MessageConsumer mc = s.createConsumer(s.createQueue(dest + (i % nq)));
      long[] buf = new long[(int) (n * 4L / nc) + n + 16];
      all.add(buf);
      buf[0] = 0;
      mc.setMessageListener(m -> {
        try {
          long t = System.nanoTime();
          BytesMessage b = (BytesMessage) m;
          long ts = b.readLong();
          byte w = b.readByte();
          m.acknowledge();
          if (window == 0) e2e.release();
          if (w == 1) { if (gw.incrementAndGet() >= wt) wl.countDown(); }
          else { buf[(int) ++buf[0]] = t - ts; last.set(t); if (got.incrementAndGet() >= total) dl.countDown(); }
        } catch (Exception e) { e.printStackTrace(); }
      });
      c.start();
    }
    ExecutorService ex = Executors.newFixedThreadPool(np);
    Object[][] prod = new Object[np][];
    for (int i = 0; i < np; i++) {
      Connection c = f.createConnection();
      cs.add(c);
      c.start();
      Session s = c.createSession(false, Session.AUTO_ACKNOWLEDGE);
      ActiveMQMessageProducer p = (ActiveMQMessageProducer) s.createProducer(s.createQueue(dest + (i % nq)));
      p.setDeliveryMode(persistent ? DeliveryMode.PERSISTENT : DeliveryMode.NON_PERSISTENT);
      p.setDisableMessageTimestamp(true);
      prod[i] = new Object[] {s, p};
    }
    long t0 = 0;
    for (int phase = 0; phase < 2; phase++) {
      final byte w = (byte) (1 - phase);
      final int cnt = phase == 0 ? wp : perP;
      if (cnt == 0) continue;
      if (phase == 1) { System.out.println("{\"event\":\"start\"}"); System.out.flush(); Thread.sleep(100); }
      t0 = System.nanoTime();
      List<Future<?>> fs = new ArrayList<>();
      for (int i = 0; i < np; i++) {
        final Session s = (Session) prod[i][0];
        final ActiveMQMessageProducer p = (ActiveMQMessageProducer) prod[i][1];
        fs.add(ex.submit(() -> {
          Semaphore win = new Semaphore(window > 0 ? window : 1 << 29);
          byte[] body = new byte[size - 9];
          long st = System.nanoTime();
          double gap = rate > 0 && w == 0 ? 1e9 * np / rate : 0;
          for (int k = 0; k < cnt; k++) {
            if (window == 0) e2e.acquire();
            if (window > 1) win.acquire();
            long ts = System.nanoTime();
            if (gap > 0) { long due = st + (long) (k * gap); while (due > ts) { java.util.concurrent.locks.LockSupport.parkNanos(due - ts); ts = System.nanoTime(); } ts = due; }
            BytesMessage m = s.createBytesMessage();
            m.writeLong(ts); m.writeByte(w); m.writeBytes(body);
            if (window > 1) p.send(m, new AsyncCallback() {
              public void onSuccess() { win.release(); }
              public void onException(JMSException e) { e.printStackTrace(); win.release(); } });
            else p.send(m);
          }
          if (window > 1) win.acquire(window);
          return null;
        }));
      }
      for (Future<?> x : fs) x.get(60, TimeUnit.SECONDS);
      (phase == 0 ? wl : dl).await(30, TimeUnit.SECONDS);
    }
    long sum = got.get();
    long[] v = new long[(int) sum];
    int o = 0;
    for (long[] b : all) { System.arraycopy(b, 1, v, o, (int) b[0]); o += (int) b[0]; }
    Arrays.sort(v);
    java.util.function.DoubleFunction<Double> q = x -> v.length == 0 ? 0.0 : v[(int) Math.min(v.length - 1, x * v.length)] / 1e6;
    System.out.printf("{\"delivered\":%d,\"wall_s\":%.4f,\"p50_ms\":%.3f,\"p99_ms\":%.3f,\"p999_ms\":%.3f,\"max_ms\":%.3f}%n",
        sum, (last.get() - t0) / 1e9, q.apply(.5), q.apply(.99), q.apply(.999), q.apply(1.0));
    System.out.flush();
    Thread.sleep(200);
    System.exit(0);
  }
}
