// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.List;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.transaction.xa.XAException;
import javax.transaction.xa.Xid;
import org.apache.activemq.artemis.api.core.ActiveMQException;
import org.apache.activemq.artemis.api.core.QueueConfiguration;
import org.apache.activemq.artemis.api.core.RoutingType;
import org.apache.activemq.artemis.api.core.SimpleString;
import org.apache.activemq.artemis.api.core.client.ActiveMQClient;
import org.apache.activemq.artemis.api.core.client.ClientConsumer;
import org.apache.activemq.artemis.api.core.client.ClientMessage;
import org.apache.activemq.artemis.api.core.client.ClientSession;
import org.apache.activemq.artemis.api.core.client.ClientSessionFactory;

/** Prepares and inspects the trials' queues, over connections that no proxy cuts. */
final class Observer {
    static final String USER = "a";
    static final String PASSWORD = "a";
    private static final long RELEASE_MILLIS = 15_000;

    private final ClientSessionFactory sessions;
    private final ClientSession queries;
    /** Of the client under test, so that the inputs have the ids of its protocol. */
    private final Connection filler;

    Observer(Library library, int port) throws Exception {
        sessions = ActiveMQClient.createServerLocator(Library.CORE.plainUrl(port)).setUseTopologyForLoadBalancing(false).createSessionFactory();
        queries = session(false);
        filler = library.factory(library.plainUrl(port)).createConnection(USER, PASSWORD);
    }

    private ClientSession session(boolean xa) throws ActiveMQException {
        return sessions.createSession(USER, PASSWORD, xa, !xa, !xa, false, 0);
    }

    /** Creates a trial's queues, and sends its inputs. */
    void fill(String trial, int inputs) throws ActiveMQException, JMSException {
        try (ClientSession session = session(false)) {
            for (String queue : List.of(trial + ".in", trial + ".out")) {
                session.createQueue(QueueConfiguration.of(queue).setRoutingType(RoutingType.ANYCAST));
            }
            session.createQueue(QueueConfiguration.of(trial + ".dead").setAddress("dead").setRoutingType(RoutingType.MULTICAST)
                .setFilterString("_AMQ_ORIG_QUEUE = '" + trial + ".in'"));
        }
        try (Session session = filler.createSession(true, Session.SESSION_TRANSACTED)) {
            MessageProducer producer = session.createProducer(session.createQueue(trial + ".in"));
            for (int input = 0; input < inputs; input++) {
                Message message = session.createTextMessage("input");
                message.setStringProperty("name", Integer.toString(input));
                producer.send(message);
            }
            session.commit();
        }
    }

    /** Whether a queue has no message, not even in delivery. False while the broker is down. */
    boolean isEmpty(String queue) {
        try {
            synchronized (queries) {
                return queries.queueQuery(SimpleString.of(queue)).getMessageCount() == 0;
            }
        } catch (ActiveMQException down) {
            return false;
        }
    }

    /** Reports what the broker has of a trial whose script has ended. */
    void audit(Events events, List<Xid> branches) throws ActiveMQException {
        if (!branches.isEmpty()) {
            rollBack(events, branches);
        }
        try (ClientSession session = session(false)) {
            session.start();
            for (String side : List.of("in", "out", "dead")) {
                drain(session, events, side);
            }
        }
    }

    /** No operation lists the branches that are not prepared, but only a branch that exists can be rolled back. */
    private void rollBack(Events events, List<Xid> branches) throws ActiveMQException {
        try (ClientSession session = session(true)) {
            for (Xid branch : branches) {
                try {
                    session.rollback(branch);
                    events.add("open", Branch.attempt(branch));
                } catch (XAException error) {
                    if (error.errorCode != XAException.XAER_NOTA) {
                        events.add("open", Branch.attempt(branch), error.errorCode);
                    }
                }
            }
        }
    }

    private void drain(ClientSession session, Events events, String side) throws ActiveMQException {
        String queue = events.trial() + "." + side;
        if (isEmpty(queue)) {
            return;
        }
        long end = System.currentTimeMillis() + RELEASE_MILLIS;
        try (ClientConsumer consumer = session.createConsumer(queue)) {
            while (true) {
                ClientMessage message = consumer.receiveImmediate();
                if (message != null) {
                    events.add("found", side, message.getStringProperty("name"));
                    message.acknowledge();
                } else if (isEmpty(queue)) {
                    return;
                } else if (System.currentTimeMillis() > end) {
                    events.add("held", side);
                    return;
                } else {
                    Script.pause();
                }
            }
        }
    }
}
