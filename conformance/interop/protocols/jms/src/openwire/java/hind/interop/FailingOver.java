// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.jms.TextMessage;
import javax.jms.XASession;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;
import javax.transaction.xa.Xid;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.ActiveMQXAConnectionFactory;

/** `failover:` clients whose sockets are cut again and again. The property `hind.direct.port` bypasses the cuts. */
final class FailingOver {
    private static final int MESSAGES = 600;

    /** Runs work in one transaction, and returns whether that has certainly committed. */
    private interface Transaction {
        boolean run(Session session, Expect.Action work) throws JMSException;
    }

    private FailingOver() {
    }

    static void localTransactions(Client client) throws Exception {
        relay(client, failover(client), FailingOver::inLocalTransaction);
    }

    static void branches(Client client) throws Exception {
        ActiveMQConnectionFactory plain = failover(client);
        ActiveMQXAConnectionFactory factory = new ActiveMQXAConnectionFactory(plain.getBrokerURL());
        factory.setCloseTimeout(plain.getCloseTimeout());
        relay(client, factory, FailingOver::inBranch);
    }

    private static ActiveMQConnectionFactory failover(Client client) {
        ActiveMQConnectionFactory factory = (ActiveMQConnectionFactory) Factory.ofAny(List.of(client.port), Map.of("maxReconnectDelay", 20));
        // The client does not repeat a close that is cut, but waits this long for its response: 15 s by default.
        factory.setCloseTimeout(500);
        return factory;
    }

    /** One client sends, and another moves each message to a second queue in a transaction. Each arrives there once. */
    private static void relay(Client client, ActiveMQConnectionFactory factory, Transaction transaction) throws Exception {
        // Otherwise the client itself dead-letters what it has seen before or too often.
        factory.setCheckForDuplicates(false);
        factory.getRedeliveryPolicy().setMaximumRedeliveries(-1);
        factory.getRedeliveryPolicy().setInitialRedeliveryDelay(0);
        factory.getRedeliveryPolicy().setRedeliveryDelay(0);
        factory.getPrefetchPolicy().setAll(10);
        try (Connection producing = failover(client).createConnection(Client.USER, Client.USER);
             Connection relaying = factory.createConnection(Client.USER, Client.USER);
             Client direct = new Client(client.scenario, Integer.getInteger("hind.direct.port"))) {
            AtomicBoolean isDone = new AtomicBoolean();
            FutureTask<Integer> rollbacks = new FutureTask<>(() -> {
                try {
                    return move(client, relaying, transaction, isDone);
                } catch (Throwable death) {
                    // The scenario notices only after its patience, and may fail in another way first.
                    System.out.println("        the relay has died:");
                    death.printStackTrace(System.out);
                    throw death;
                }
            });
            Thread relay = new Thread(rollbacks, "relay");
            relay.start();
            Session session = Client.auto(producing);
            Client.sendNumbers(session, client.queue(session), MESSAGES);
            List<String> texts;
            try (MessageConsumer moved = Client.auto(direct.connect()).createConsumer(client.otherQueue(session))) {
                texts = new ArrayList<>(Client.take(moved, MESSAGES));
            }
            if (texts.size() < MESSAGES) {
                System.out.println("        no message after " + texts.size() + "; the relay is at " + List.of(relay.getStackTrace()));
            }
            isDone.set(true);
            int rolledBack = rollbacks.get(Client.PATIENCE, TimeUnit.MILLISECONDS);
            texts.addAll(Queues.drain(direct, client.otherQueue(session)));
            List<String> missing = Queues.numbers(0, MESSAGES).stream().filter(number -> !texts.remove(number)).toList();
            Expect.that(missing.isEmpty() && texts.isEmpty(), "missing: " + missing + "; duplicates: " + texts);
            System.out.println("        " + MESSAGES + " messages, each once; " + rolledBack + " rollbacks");
        }
    }

    /** Returns the number of transactions that failed or were in doubt. */
    private static int move(Client client, Connection connection, Transaction transaction, AtomicBoolean isDone) throws JMSException {
        connection.start();
        Session session = connection.createSession(true, Session.SESSION_TRANSACTED);
        MessageConsumer consumer = session.createConsumer(client.queue(session));
        MessageProducer producer = session.createProducer(client.otherQueue(session));
        int rollbacks = 0;
        while (!isDone.get()) {
            boolean committed = transaction.run(session, () -> {
                if (consumer.receive(200) instanceof TextMessage message) {
                    producer.send(session.createTextMessage(message.getText()));
                }
            });
            rollbacks += committed ? 0 : 1;
        }
        return rollbacks;
    }

    private static boolean inLocalTransaction(Session session, Expect.Action work) throws JMSException {
        try {
            work.run();
            session.commit();
            return true;
        } catch (JMSException rolledBack) {
            session.rollback();
            return false;
        }
    }

    private static boolean inBranch(Session session, Expect.Action work) {
        XAResource resource = ((XASession) session).getXAResource();
        Xid xid = new XaBranches.Name("cut " + System.nanoTime());
        try {
            resource.start(xid, XAResource.TMNOFLAGS);
            try {
                work.run();
            } finally {
                resource.end(xid, XAResource.TMSUCCESS);
            }
            if (resource.prepare(xid) == XAResource.XA_OK) {
                resource.commit(xid, false);
            }
            return true;
        } catch (JMSException | XAException failure) {
            try {
                resource.rollback(xid);
            } catch (XAException complete) {
                Expect.equal(XAException.XAER_NOTA, complete.errorCode, "the rollback after " + failure);
            }
            return false;
        }
    }
}
