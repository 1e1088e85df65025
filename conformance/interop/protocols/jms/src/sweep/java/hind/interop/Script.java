// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.jms.XAConnection;
import javax.jms.XAConnectionFactory;
import javax.jms.XASession;
import javax.transaction.xa.Xid;

/**
 * The application of one trial. It takes inputs in batches of two, and sends a result for each.
 *
 * It gives up its third batch once. With XA it also rolls its second batch back once after the prepare, and commits its first and last
 * batch in one phase. Once it has opened its session, it leaves reconnecting to the client library: a new connection would hide that the
 * old one is stuck.
 */
final class Script {
    static final long PAUSE_MILLIS = 50;
    private static final int BATCH = 2;
    private static final long RECEIVE_MILLIS = 1000;
    private static final long STARVED_NANOS = TimeUnit.SECONDS.toNanos(12);
    private static final long CONFIRMATION_MILLIS = 5000;

    private enum Mode { AUTO, CLIENT, LOCAL, XA }

    private enum Role { RELAY, PRODUCER, CONSUMER }

    private final Library library;
    private final Events events;
    private final Supplier<Observer> observer;
    private final Mode mode;
    private final Role role;
    private final String variant;
    private final int inputs;
    private final String url;
    private final Thread thread = Thread.currentThread();

    private final Set<String> finished = new HashSet<>();
    private final List<Xid> branches = new ArrayList<>();
    /** The sends outside transactions that lack their confirmation. */
    private final Map<String, CompletableFuture<Void>> unconfirmed = new LinkedHashMap<>();
    private volatile boolean isAbandoned;
    private final Set<Integer> stagesGivenUp = new HashSet<>();
    /** How long `receive` has waited in vain since the last input. */
    private long starvedNanos;
    private XAConnectionFactory xaFactory;
    private volatile Connection connection;
    private Session session;
    private MessageConsumer consumer;
    private MessageProducer producer;

    /** `words`: run TRIAL MODE ROLE VARIANT INPUTS URL. */
    Script(Library library, Events events, Supplier<Observer> observer, String[] words) {
        this.library = library;
        this.events = events;
        this.observer = observer;
        mode = Mode.valueOf(words[2].toUpperCase());
        role = Role.valueOf(words[3].toUpperCase());
        variant = words[4];
        inputs = Integer.parseInt(words[5]);
        url = words[6];
    }

    static void pause() {
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(PAUSE_MILLIS));
    }

    List<Xid> branches() {
        return branches;
    }

    void run() throws InterruptedException {
        while (!isAbandoned && !open()) {
            close();
            pause();
        }
        for (int attempt = 1; !isAbandoned && hasWork(); attempt++) {
            if (starvedNanos >= STARVED_NANOS) {
                events.add("starved");
                break;
            }
            List<String> batch = new ArrayList<>();
            Outcome outcome = attempt(attempt, batch);
            events.add("ended", attempt, outcome.name().toLowerCase());
            if (outcome == Outcome.CONFIRMED) {
                finished.addAll(batch);
            } else {
                pause();
            }
        }
        events.add("closing");
        close();
    }

    /** Reports where a script stands that does not get on, and ends it if possible. */
    void abandon() {
        events.add("stack", Arrays.toString(thread.getStackTrace()));
        isAbandoned = true;
        thread.interrupt();
    }

    private boolean open() {
        connection = null;
        try {
            if (mode == Mode.XA) {
                xaFactory = library.xaFactory(url);
                XAConnection xa = xaFactory.createXAConnection(Observer.USER, Observer.PASSWORD);
                connection = xa;
                session = xa.createXASession();
            } else {
                connection = library.factory(url).createConnection(Observer.USER, Observer.PASSWORD);
                session = connection.createSession(mode == Mode.LOCAL, mode == Mode.CLIENT ? Session.CLIENT_ACKNOWLEDGE : Session.AUTO_ACKNOWLEDGE);
            }
            connection.setExceptionListener(error -> events.failed("listener", error));
            if (role != Role.CONSUMER) {
                producer = session.createProducer(session.createQueue(events.trial() + ".out"));
            }
            if (role != Role.PRODUCER) {
                consumer = session.createConsumer(session.createQueue(events.trial() + ".in"));
                connection.start();
            }
            return true;
        } catch (JMSException | RuntimeException error) {
            events.failed("open", error);
            return false;
        }
    }

    private void close() {
        try {
            if (connection != null) {
                connection.close();
            }
        } catch (JMSException | RuntimeException error) {
            events.failed("close", error);
        }
    }

    /** A consumer cannot know whether an input will come again, so it goes on until the broker has none. */
    private boolean hasWork() {
        if (role == Role.PRODUCER) {
            return finished.size() < inputs;
        }
        // An acknowledgement may still be on its way.
        for (int polls = finished.size() < inputs ? 1 : 10; !observer.get().isEmpty(events.trial() + ".in"); pause()) {
            if (--polls == 0) {
                return true;
            }
        }
        return false;
    }

    private Outcome attempt(int attempt, List<String> batch) throws InterruptedException {
        Branch branch = null;
        if (mode == Mode.XA) {
            branch = new Branch(attempt, ((XASession) session).getXAResource(), xaFactory, events);
            branches.add(branch.xid);
            if (!branch.start()) {
                return Outcome.UNDONE;
            }
        }
        int stage = finished.size() / BATCH;
        Message last = null;
        boolean completes = true;
        try {
            last = work(attempt, batch);
        } catch (JMSException | RuntimeException error) {
            events.failed("work", error);
            completes = false;
        }
        awaitConfirmations();
        if (mode == Mode.AUTO) {
            return Outcome.CONFIRMED;
        }
        boolean givesUp = completes && (stage == 2 || (stage == 1 && branch != null)) && stagesGivenUp.add(stage);
        if (branch == null) {
            return completes && !givesUp ? complete(last) : undo();
        }
        if (givesUp && stage == 1) {
            return branch.commitInTwoPhases(false);
        }
        if (givesUp || !completes) {
            return branch.abort();
        }
        return stage == 1 || stage == 2 ? branch.commitInTwoPhases(true) : branch.commitInOnePhase();
    }

    /** Takes and answers the inputs of a batch. Returns the last message that it has received. */
    private Message work(int attempt, List<String> batch) throws JMSException {
        Message last = null;
        do {
            String input = Integer.toString(finished.size() + batch.size());
            if (consumer != null) {
                long began = System.nanoTime();
                Message message = consumer.receive(RECEIVE_MILLIS);
                if (message == null) {
                    // Without a connection, a pulling OpenWire consumer returns at once.
                    pause();
                    starvedNanos += Math.min(System.nanoTime() - began, TimeUnit.MILLISECONDS.toNanos(RECEIVE_MILLIS));
                    break;
                }
                starvedNanos = 0;
                last = message;
                input = message.getStringProperty("name");
            }
            events.add("took", attempt, input);
            batch.add(input);
            if (producer != null) {
                send(attempt + "/" + batch.size() + "/" + input);
            }
        } while (batch.size() < Math.min(BATCH, inputs - finished.size()));
        return last;
    }

    private void send(String result) throws JMSException {
        if (mode == Mode.LOCAL || mode == Mode.XA) {
            producer.send(message(result));
        } else {
            unconfirmed.put(result, sendOnce(result));
        }
    }

    private Message message(String result) throws JMSException {
        Message message = session.createTextMessage("result");
        message.setStringProperty("name", result);
        return message;
    }

    private CompletableFuture<Void> sendOnce(String result) {
        try {
            Message message = message(result);
            message.setStringProperty("_AMQ_DUPL_ID", result);
            if (variant.equals("async")) {
                return library.sendAsynchronously(producer, message);
            }
            producer.send(message);
            return CompletableFuture.completedFuture(null);
        } catch (JMSException | RuntimeException error) {
            return CompletableFuture.failedFuture(error);
        }
    }

    /** Repeats each send until it is confirmed. Its duplicate id makes that safe. */
    private void awaitConfirmations() throws InterruptedException {
        for (Map.Entry<String, CompletableFuture<Void>> send : unconfirmed.entrySet()) {
            while (!isAbandoned) {
                try {
                    send.getValue().get(CONFIRMATION_MILLIS, TimeUnit.MILLISECONDS);
                    events.add("sent", send.getKey());
                    break;
                } catch (ExecutionException | TimeoutException error) {
                    events.failed("send", error);
                    pause();
                    send.setValue(sendOnce(send.getKey()));
                }
            }
        }
        unconfirmed.clear();
    }

    private Outcome complete(Message last) {
        try {
            if (mode == Mode.LOCAL) {
                session.commit();
            } else if (last != null) {
                last.acknowledge();
            }
            return Outcome.CONFIRMED;
        } catch (JMSException | RuntimeException error) {
            // The clients also throw TransactionRolledBackException if only the response is lost.
            events.failed(mode == Mode.LOCAL ? "commit" : "acknowledge", error);
            undo();
            return Outcome.UNKNOWN;
        }
    }

    private Outcome undo() {
        while (!isAbandoned) {
            try {
                if (mode == Mode.LOCAL) {
                    session.rollback();
                } else {
                    session.recover();
                }
                if (variant.equals("renewing")) {
                    consumer.close();
                    consumer = session.createConsumer(session.createQueue(events.trial() + ".in"));
                }
                break;
            } catch (JMSException | RuntimeException error) {
                events.failed("rollback", error);
                pause();
            }
        }
        return Outcome.UNDONE;
    }
}
