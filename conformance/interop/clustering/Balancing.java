// SPDX-License-Identifier: Apache-2.0
// The clients of tests/test_cluster_clients.py. Arguments: the ports of two nodes, the user and the password.

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import javax.jms.Connection;
import javax.jms.ConnectionFactory;
import javax.jms.Session;

public class Balancing {
    private static final int SECONDS = 45;
    private static volatile String awaited = "the connections";

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        new java.util.Timer(true).schedule(new java.util.TimerTask() {
            @Override
            public void run() {
                throw new AssertionError("timed out waiting for " + awaited);
            }
        }, TimeUnit.SECONDS.toMillis(SECONDS));

        String url = "tcp://127.0.0.1:" + arguments[0];
        var core = connect(new org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory(
            url + "?ha=true&reconnectAttempts=1&failoverAttempts=-1&retryInterval=50"), arguments);
        var openWire = connect(new org.apache.activemq.ActiveMQConnectionFactory("failover:(" + url + ")?randomize=false"), arguments);
        awaitPorts("Core clients on both nodes", () -> ports(core), Set.of(arguments[0], arguments[1]));
        awaitPorts("OpenWire clients on both nodes", () -> ports(openWire), Set.of(arguments[0], arguments[1]));
        System.out.println("spread");

        System.in.read();
        for (var connections : List.of(core, openWire)) {
            awaitPorts("all clients on the second node", () -> ports(connections), Set.of(arguments[1]));
            awaited = "a message on each connection";
            for (Connection connection : connections) {
                roundTrip(connection);
            }
        }
        System.out.println("served");
        Runtime.getRuntime().halt(0);
    }

    private static List<Connection> connect(ConnectionFactory factory, String[] arguments) throws Exception {
        var connections = new ArrayList<Connection>();
        while (connections.size() < 4) {
            Connection connection = factory.createConnection(arguments[2], arguments[3]);
            connection.start();
            connections.add(connection);
        }
        return connections;
    }

    private static void awaitPorts(String what, Supplier<Set<String>> ports, Set<String> expected) throws InterruptedException {
        awaited = what;
        while (!ports.get().equals(expected)) {
            Thread.sleep(20);
        }
    }

    private static Set<String> ports(List<Connection> connections) {
        return connections.stream().map(it -> String.valueOf(address(it)).replaceAll(".*:", "")).collect(Collectors.toSet());
    }

    /** The broker's address; null during a reconnect. */
    private static String address(Connection connection) {
        if (connection instanceof org.apache.activemq.ActiveMQConnection openWire) {
            return openWire.getTransport().getRemoteAddress();
        }
        var core = ((org.apache.activemq.artemis.jms.client.ActiveMQConnection) connection).getSessionFactory().getConnection();
        return core == null ? null : core.getRemoteAddress();
    }

    private static void roundTrip(Connection connection) throws Exception {
        try (Session session = connection.createSession(false, Session.AUTO_ACKNOWLEDGE)) {
            var queue = session.createTemporaryQueue();
            session.createProducer(queue).send(session.createTextMessage("m"));
            if (session.createConsumer(queue).receive() == null) {
                throw new AssertionError("the consumer was closed");
            }
        }
    }
}
