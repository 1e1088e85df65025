// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.Session;

/** A replicated pair. The client's port is the active broker's; system properties name the passive one. */
final class Pairs {
    private static final int PASSIVE_PORT = Integer.getInteger("hind.passive.port", 0);
    /**
     * The kernel closes the connections of a killed process before its listener. A client that reconnects in between gets no
     * answer to its failover check, and tries the next address only after its `callTimeout`, 30 s by default.
     */
    private static final long FAILOVER_MILLIS = 30_000 + Client.PATIENCE;
    private static final List<Map<String, Object>> OPTIONS = List.of(
        Map.of("retryInterval", 20),
        Map.of("retryInterval", 20, "ha", true),
        Map.of("retryInterval", 20, "ha", true, "reconnectAttempts", -1),
        Map.of("retryInterval", 20, "reconnectAttempts", 3, "confirmationWindowSize", 1 << 20),
        Map.of("retryInterval", 20, "initialConnectAttempts", 2, "failoverAttempts", 2, "useTopologyForLoadBalancing", false));

    private Pairs() {
    }

    /** A new factory starts with a random one of its addresses. */
    static void connect(Client client) throws JMSException {
        for (Map<String, Object> options : OPTIONS) {
            for (int round = 0; round < 4; round++) {
                try (Connection connection = open(options, PASSIVE_PORT, client.port)) {
                    roundTrip(client, Client.auto(connection));
                }
            }
        }
    }

    /** A client that is relayed and may reconnect goes on at the active broker when the passive one is killed. */
    static void outliveRelay(Client client) throws Exception {
        Map<String, Object> options = Map.of("ha", true, "reconnectAttempts", -1, "initialConnectAttempts", -1, "retryInterval", 100);
        try (Connection connection = open(options, PASSIVE_PORT)) {
            Session session = Client.auto(connection);
            roundTrip(client, session);
            CountDownLatch failedOver = new CountDownLatch(1);
            connection.setExceptionListener(failure -> failedOver.countDown());
            ProcessHandle.of(Long.getLong("hind.passive.pid")).orElseThrow().destroyForcibly();
            Expect.that(failedOver.await(FAILOVER_MILLIS, TimeUnit.MILLISECONDS), "the client has not failed over");
            roundTrip(client, session);
        }
    }

    /** Clients that know only one broker, the active or the passive one, go on at the backup when the active broker is killed. */
    static void failOver(Client client) throws Exception {
        Map<String, Object> options = Map.of("ha", true, "reconnectAttempts", -1, "initialConnectAttempts", -1, "retryInterval", 100,
            "callTimeout", 5000, "confirmationWindowSize", 1 << 20);
        try (Connection direct = open(options, client.port); Connection guided = open(options, PASSIVE_PORT)) {
            CountDownLatch directMoved = new CountDownLatch(1);
            CountDownLatch guidedMoved = new CountDownLatch(1);
            direct.setExceptionListener(failure -> directMoved.countDown());
            guided.setExceptionListener(failure -> guidedMoved.countDown());
            Session first = Client.auto(direct);
            Session second = Client.auto(guided);
            Client.sendNumbers(first, client.queue(first), 2);
            Client.sendNumbers(second, client.queue(second), 1);
            ProcessHandle.of(Long.getLong("hind.active.pid")).orElseThrow().destroyForcibly();
            Expect.that(directMoved.await(FAILOVER_MILLIS, TimeUnit.MILLISECONDS), "the active broker's client has not failed over");
            Expect.that(guidedMoved.await(FAILOVER_MILLIS, TimeUnit.MILLISECONDS), "the passive broker's client has not failed over");
            Client.sendNumbers(first, client.queue(first), 1);
            Expect.equal(List.of("0", "1", "0", "0"), Client.take(second.createConsumer(client.queue(second)), 4), "messages");
        }
    }

    private static Connection open(Map<String, Object> options, Integer... ports) throws JMSException {
        Connection connection = Factory.ofAny(List.of(ports), options).createConnection(Client.USER, Client.USER);
        connection.start();
        return connection;
    }

    private static void roundTrip(Client client, Session session) throws JMSException {
        Client.sendNumbers(session, client.queue(session), 1);
        try (MessageConsumer consumer = session.createConsumer(client.queue(session))) {
            Expect.equal(List.of("0"), Client.take(consumer, 1), "messages");
        }
        // The acknowledgement is not confirmed by itself, and must not be under way when the relay ends.
        session.recover();
    }
}
