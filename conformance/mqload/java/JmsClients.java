// SPDX-License-Identifier: Apache-2.0

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import javax.jms.BytesMessage;
import javax.jms.CompletionListener;
import javax.jms.Connection;
import javax.jms.ConnectionFactory;
import javax.jms.DeliveryMode;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageProducer;
import javax.jms.Session;

/**
 * One producer and one listener of an official JMS client, with its default settings. The JVM serves many runs, so that it is warm.
 *
 * <p>A run is one line of input: FACTORY_CLASS URL USER PASSWORD QUEUE MESSAGES RATE PERSISTENT TRANSACTION_SIZE BACKLOG PENDING_MAX.
 * If the last is not 0, sends do not block. The program answers "ready" after a warm-up, and runs once for each line "start", which it
 * answers with a JSON object. At any other line it disconnects, and answers "closed".
 */
public final class JmsClients implements CompletionListener {
  private static final int WARM_UP = 200;
  private static final byte[] BODY = new byte[1024 - Long.BYTES];

  private final int messages;
  private final int rate;
  private final int transactionSize;
  private final boolean hasBacklog;
  private final long[] latencies;
  private final Semaphore received = new Semaphore(0);
  private final Semaphore pending;
  private final Connection producing;
  private final Connection consuming;
  private final Session sending;
  private final Session receiving;
  private final MessageProducer producer;
  private final String queue;
  private volatile int count;

  private JmsClients(String[] words) throws Exception {
    var factory = (ConnectionFactory) Class.forName(words[0]).getConstructor(String.class).newInstance(words[1]);
    queue = words[4];
    messages = Integer.parseInt(words[5]);
    rate = Integer.parseInt(words[6]);
    transactionSize = Integer.parseInt(words[8]);
    hasBacklog = Boolean.parseBoolean(words[9]);
    pending = words[10].equals("0") ? null : new Semaphore(Integer.parseInt(words[10]));
    latencies = new long[Math.max(WARM_UP, messages)];
    producing = factory.createConnection(words[2], words[3]);
    consuming = factory.createConnection(words[2], words[3]);
    int mode = transactionSize > 0 ? Session.SESSION_TRANSACTED : Session.AUTO_ACKNOWLEDGE;
    sending = producing.createSession(transactionSize > 0, mode);
    receiving = consuming.createSession(transactionSize > 0, mode);
    producer = sending.createProducer(sending.createQueue(queue));
    producer.setDeliveryMode(Boolean.parseBoolean(words[7]) ? DeliveryMode.PERSISTENT : DeliveryMode.NON_PERSISTENT);
  }

  public static void main(String[] arguments) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      var run = new JmsClients(line.split(" "));
      run.warmUp();
      System.out.println("ready");
      while ("start".equals(input.readLine())) {
        System.out.println(run.measure());
      }
      run.producing.close();
      run.consuming.close();
      System.out.println("closed");
    }
    System.exit(0);
  }

  private void warmUp() throws Exception {
    if (!hasBacklog) {
      listen();
      send(WARM_UP);
      await(WARM_UP);
    }
  }

  private String measure() throws Exception {
    count = 0;
    long began = System.nanoTime();
    send(messages);
    if (hasBacklog) {
      listen();
    }
    await(messages);
    double seconds = (System.nanoTime() - began) / 1e9;
    Arrays.sort(latencies, 0, messages);
    return "{\"delivered\":" + messages + ",\"wall_s\":" + seconds + ",\"p50_ms\":" + latencies[messages / 2] / 1e6 + "}";
  }

  private void listen() throws JMSException {
    receiving.createConsumer(receiving.createQueue(queue)).setMessageListener(this::receive);
    consuming.start();
  }

  private void send(int total) throws JMSException {
    long began = System.nanoTime();
    for (int sent = 1; sent <= total; sent++) {
      if (rate > 0) {
        LockSupport.parkNanos(began + sent * 1_000_000_000L / rate - System.nanoTime());
      }
      BytesMessage message = sending.createBytesMessage();
      message.writeLong(System.nanoTime());
      message.writeBytes(BODY);
      if (pending == null) {
        producer.send(message);
      } else {
        pending.acquireUninterruptibly();
        producer.send(message, this);
      }
      commitIfDue(sending, sent);
    }
  }

  @Override
  public void onCompletion(Message message) {
    pending.release();
  }

  @Override
  public void onException(Message message, Exception failure) {
    System.err.println("A send to " + queue + " has failed: " + failure);
    System.exit(1);
  }

  private void receive(Message message) {
    try {
      latencies[count++] = System.nanoTime() - ((BytesMessage) message).readLong();
      commitIfDue(receiving, count);
      received.release();
    } catch (JMSException failure) {
      throw new IllegalStateException(failure);
    }
  }

  private void commitIfDue(Session session, int done) throws JMSException {
    if (transactionSize > 0 && done % transactionSize == 0) {
      session.commit();
    }
  }

  private void await(int total) throws InterruptedException {
    if (!received.tryAcquire(total, 120, TimeUnit.SECONDS)) {
      System.err.println("Only " + received.availablePermits() + " of " + total + " messages arrived on " + queue);
      System.exit(1);
    }
  }
}
