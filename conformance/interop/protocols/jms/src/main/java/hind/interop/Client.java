// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Queue;
import javax.jms.Session;
import javax.jms.TextMessage;
import javax.jms.Topic;

/** What one scenario uses of a client: everything it opens is closed behind it. */
final class Client implements AutoCloseable {
    static final String USER = "a";
    private static final String PASSWORD = System.getProperty("hind.password", USER);
    /** Longer than any answer may take. */
    static final long PATIENCE = 20_000;

    final String scenario;
    final int port;
    private final List<Connection> connections = new ArrayList<>();

    Client(String scenario, int port) {
        this.scenario = scenario;
        this.port = port;
    }

    /** A started connection. */
    Connection connect(Map<String, Object> options) throws JMSException {
        Connection connection = Factory.of(port, options).createConnection(USER, PASSWORD);
        connections.add(connection);
        connection.start();
        return connection;
    }

    Connection connect() throws JMSException {
        return connect(Map.of());
    }

    /** A started connection of the same user with this password. */
    Connection connectWith(String password) throws JMSException {
        Connection connection = Factory.of(port, Map.of()).createConnection(USER, password);
        connections.add(connection);
        connection.start();
        return connection;
    }

    /** A started connection with a client id. */
    Connection connectAs(String clientId) throws JMSException {
        Connection connection = Factory.of(port, Map.of()).createConnection(USER, PASSWORD);
        connections.add(connection);
        connection.setClientID(clientId);
        connection.start();
        return connection;
    }

    /** The scenario's own queue; it is in broker.xml. */
    Queue queue(Session session) throws JMSException {
        return session.createQueue("q." + scenario);
    }

    /** A second queue of the scenario; it is in broker.xml, too. */
    Queue otherQueue(Session session) throws JMSException {
        return session.createQueue("r." + scenario);
    }

    /** The scenario's own topic; it is in broker.xml. */
    Topic topic(Session session) throws JMSException {
        return session.createTopic("t." + scenario);
    }

    static Session auto(Connection connection) throws JMSException {
        return connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
    }

    /** Sends texts `0`, `1`, …, each with the property `number`. */
    static void sendNumbers(Session session, javax.jms.Destination to, int count) throws JMSException {
        try (MessageProducer producer = session.createProducer(to)) {
            for (int number = 0; number < count; number++) {
                Message message = session.createTextMessage(Integer.toString(number));
                message.setIntProperty("number", number);
                producer.send(message);
            }
        }
    }

    /** The texts of the next messages, as many as are asked for, or fewer if no more come. */
    static List<String> take(MessageConsumer consumer, int count) throws JMSException {
        List<String> texts = new ArrayList<>();
        while (texts.size() < count && consumer.receive(PATIENCE) instanceof TextMessage message) {
            texts.add(message.getText());
        }
        return texts;
    }

    @Override
    public void close() throws JMSException {
        for (Connection connection : connections) {
            connection.close();
        }
    }
}
