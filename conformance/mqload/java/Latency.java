// SPDX-License-Identifier: Apache-2.0

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import javax.jms.JMSContext;
import javax.jms.Message;
import org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory;

/**
 * Times persistent sends, and persistent requests with their replies, while other clients keep the journal and the pages busy.
 *
 * <p>It reads one line, URL USER PASSWORD PAGED_QUEUE WARM_UP_SECONDS SECONDS, and answers with the sorted times in microseconds as JSON.
 * A call that a stall has delayed counts from the time at which it was due.
 */
public final class Latency {
  private static final int CALLS_PER_SECOND = 100;
  private static final int BATCH = 50;
  private static final int BATCHES_PER_SECOND = 10;
  private static final byte[] BODY = new byte[1024];
  private static final byte[] FILLER = new byte[4096];

  private static String[] words;

  public static void main(String[] arguments) throws Exception {
    words = new BufferedReader(new InputStreamReader(System.in)).readLine().split(" ");
    Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
      failure.printStackTrace();
      System.exit(1);
    });
    // The backlog of 20 MB keeps that address paging.
    repeat(BATCHES_PER_SECOND, churn(words[3], 100));
    repeat(BATCHES_PER_SECOND, churn("passing", 0));
    var sends = repeat(CALLS_PER_SECOND, send());
    var requests = repeat(CALLS_PER_SECOND, request());
    System.out.println("{\"Send\":" + Arrays.toString(sends.get()) + ",\"Request and reply\":" + Arrays.toString(requests.get()) + "}");
  }

  private static JMSContext connect(int mode) {
    return new ActiveMQConnectionFactory(words[0]).createContext(words[1], words[2], mode);
  }

  private static Runnable send() {
    var sender = connect(JMSContext.AUTO_ACKNOWLEDGE);
    var queue = sender.createQueue("sends");
    connect(JMSContext.AUTO_ACKNOWLEDGE).createConsumer(queue).setMessageListener(message -> {});
    return () -> sender.createProducer().send(queue, BODY);
  }

  private static Runnable request() {
    var client = connect(JMSContext.AUTO_ACKNOWLEDGE);
    var service = connect(JMSContext.AUTO_ACKNOWLEDGE);
    var requests = client.createQueue("requests");
    var replies = client.createQueue("replies");
    var consumer = client.createConsumer(replies);
    service.createConsumer(requests).setMessageListener(message -> service.createProducer().send(replies, BODY));
    return () -> {
      client.createProducer().send(requests, BODY);
      require(consumer.receive(60_000));
    };
  }

  /** Each call passes a batch through a queue. It also leaves one message on another queue, which compaction must then move. */
  private static Runnable churn(String name, int backlogBatches) {
    var context = connect(JMSContext.SESSION_TRANSACTED);
    var queue = context.createQueue(name);
    var consumer = context.createConsumer(queue);
    Runnable fill = () -> {
      for (int sent = 0; sent < BATCH; sent++) {
        context.createProducer().send(queue, FILLER);
      }
      context.createProducer().send(context.createQueue("stragglers"), BODY);
      context.commit();
    };
    for (int batch = 0; batch < backlogBatches; batch++) {
      fill.run();
    }
    return () -> {
      fill.run();
      for (int received = 0; received < BATCH; received++) {
        require(consumer.receive(60_000));
      }
      context.commit();
    };
  }

  private static void require(Message message) {
    if (message == null) {
      throw new IllegalStateException("No message has arrived for a minute");
    }
  }

  private static CompletableFuture<long[]> repeat(int perSecond, Runnable call) {
    var result = new CompletableFuture<long[]>();
    new Thread(() -> {
      time(perSecond, Integer.parseInt(words[4]), call);
      result.complete(time(perSecond, Integer.parseInt(words[5]), call));
    }).start();
    return result;
  }

  private static long[] time(int perSecond, int seconds, Runnable call) {
    long[] micros = new long[perSecond * seconds];
    long began = System.nanoTime();
    for (int number = 0; number < micros.length; number++) {
      long start = began + number * 1_000_000_000L / perSecond;
      if (start - System.nanoTime() > 0) {
        LockSupport.parkNanos(start - System.nanoTime());
        start = System.nanoTime();
      }
      call.run();
      micros[number] = (System.nanoTime() - start) / 1_000;
    }
    Arrays.sort(micros);
    return micros;
  }
}
