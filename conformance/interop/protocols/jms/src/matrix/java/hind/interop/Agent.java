// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collections;
import java.util.Enumeration;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import javax.jms.BytesMessage;
import javax.jms.Connection;
import javax.jms.ConnectionFactory;
import javax.jms.DeliveryMode;
import javax.jms.Destination;
import javax.jms.JMSException;
import javax.jms.MapMessage;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.ObjectMessage;
import javax.jms.Session;
import javax.jms.StreamMessage;
import javax.jms.TextMessage;

/** The matrix's agent for the JMS clients: `Agent core|amqp|openwire HOST PORT USER PASSWORD`. agents.py describes the requests. */
public final class Agent {
    private record Request(String op, String address, String domain, String kind, String id, String tx, String selector, long timeout_ms) {
    }

    private record Subscription(Session session, MessageConsumer consumer) {
    }

    private final Connection connection;
    private final Map<String, Subscription> subscriptions = new HashMap<>();

    private Agent(Connection connection) {
        this.connection = connection;
    }

    public static void main(String[] arguments) throws IOException, JMSException {
        PrintStream replies = new PrintStream(new FileOutputStream(FileDescriptor.out), true, StandardCharsets.UTF_8);
        System.setOut(System.err);
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        Gson json = new GsonBuilder().serializeNulls().create();
        try (Connection connection = factory(arguments[0], arguments[1] + ":" + arguments[2]).createConnection(arguments[3], arguments[4])) {
            connection.start();
            Agent agent = new Agent(connection);
            for (String line; (line = requests.readLine()) != null; ) {
                Map<String, Object> reply;
                try {
                    reply = agent.handle(json.fromJson(line, Request.class));
                } catch (JMSException | RuntimeException error) {
                    reply = Map.of("error", error.toString());
                }
                replies.println(json.toJson(reply));
            }
        }
        System.exit(0);
    }

    private static ConnectionFactory factory(String protocol, String broker) {
        return switch (protocol) {
            case "core" -> new org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory("tcp://" + broker);
            case "amqp" -> new org.apache.qpid.jms.JmsConnectionFactory("amqp://" + broker);
            case "openwire" -> new org.apache.activemq.ActiveMQConnectionFactory("tcp://" + broker);
            default -> throw new IllegalArgumentException(protocol);
        };
    }

    private Map<String, Object> handle(Request request) throws JMSException {
        Subscription subscription = subscriptions.get(request.address);
        switch (request.op) {
            case "send" -> {
                try (Session session = session(request)) {
                    session.createProducer(destination(session, request)).send(build(session, request.kind, request.id));
                    end(session, request.tx);
                }
            }
            case "sub" -> {
                Session session = session(request);
                MessageConsumer consumer = session.createConsumer(destination(session, request), request.selector);
                subscriptions.put(request.address, new Subscription(session, consumer));
            }
            case "recv" -> {
                Message message = subscription.consumer.receive(request.timeout_ms);
                return Collections.singletonMap("msg", message == null ? null : describe(message));
            }
            case "end" -> end(subscription.session, request.tx);
            case "unsub" -> {
                if (subscriptions.remove(request.address) != null) {
                    subscription.consumer.close();
                    subscription.session.close();
                }
            }
            default -> throw new IllegalArgumentException(request.op);
        }
        return Map.of();
    }

    private Session session(Request request) throws JMSException {
        boolean transacted = request.tx != null;
        return connection.createSession(transacted, transacted ? Session.SESSION_TRANSACTED : Session.AUTO_ACKNOWLEDGE);
    }

    private static void end(Session session, String how) throws JMSException {
        if ("commit".equals(how)) {
            session.commit();
        } else if ("rollback".equals(how)) {
            session.rollback();
        }
    }

    private static Destination destination(Session session, Request request) throws JMSException {
        return request.domain.equals("topic") ? session.createTopic(request.address) : session.createQueue(request.address);
    }

    private static Message build(Session session, String kind, String id) throws JMSException {
        Message message = switch (kind) {
            case "text" -> session.createTextMessage("héllo ✓ " + id);
            case "bytes" -> {
                BytesMessage bytes = session.createBytesMessage();
                for (int value = 0; value < 256; value++) {
                    bytes.writeByte((byte) value);
                }
                yield bytes;
            }
            case "map" -> {
                MapMessage map = session.createMapMessage();
                map.setString("s", "värde");
                map.setInt("i", 42);
                map.setLong("l", 1L << 40);
                map.setDouble("d", 1.5);
                map.setBoolean("b", true);
                map.setBytes("by", new byte[] {1, 2, 3});
                yield map;
            }
            default -> throw new IllegalArgumentException(kind);
        };
        message.setStringProperty("p_str", "värde");
        message.setIntProperty("p_int", 7);
        message.setLongProperty("p_long", 1L << 40);
        message.setBooleanProperty("p_bool", true);
        message.setDoubleProperty("p_dbl", 2.5);
        message.setStringProperty("p_id", id);
        message.setJMSCorrelationID("corr-" + id);
        message.setJMSType("kind-" + kind);
        return message;
    }

    private static Map<String, Object> describe(Message message) throws JMSException {
        Map<String, Object> properties = new HashMap<>();
        for (Enumeration<?> names = message.getPropertyNames(); names.hasMoreElements(); ) {
            String name = (String) names.nextElement();
            if (name.startsWith("p_")) {
                properties.put(name, typed(message.getObjectProperty(name)));
            }
        }
        Map<String, Object> described = new HashMap<>();
        described.put("body", body(message));
        described.put("props", properties);
        described.put("durable", message.getJMSDeliveryMode() == DeliveryMode.PERSISTENT);
        described.put("corr", message.getJMSCorrelationID());
        described.put("type", message.getJMSType());
        described.put("redelivered", message.getJMSRedelivered());
        return described;
    }

    private static List<Object> body(Message message) throws JMSException {
        if (message instanceof TextMessage text) {
            return Arrays.asList("text", text.getText());
        }
        if (message instanceof BytesMessage bytes) {
            byte[] content = new byte[(int) bytes.getBodyLength()];
            bytes.readBytes(content);
            return typed(content);
        }
        if (message instanceof MapMessage map) {
            Map<String, Object> entries = new HashMap<>();
            for (Enumeration<?> names = map.getMapNames(); names.hasMoreElements(); ) {
                String name = (String) names.nextElement();
                entries.put(name, typed(map.getObject(name)));
            }
            return List.of("map", entries);
        }
        return Arrays.asList(message instanceof ObjectMessage ? "object" : message instanceof StreamMessage ? "stream" : "none", null);
    }

    private static List<Object> typed(Object value) {
        if (value == null) {
            return Arrays.asList("null", null);
        }
        if (value instanceof byte[] bytes) {
            return List.of("bytes", HexFormat.of().formatHex(bytes));
        }
        if (value instanceof Float || value instanceof Double) {
            return List.of("float", ((Number) value).doubleValue());
        }
        if (value instanceof Number) {
            return List.of("int", value);
        }
        if (value instanceof Boolean) {
            return List.of("bool", value);
        }
        return List.of(value instanceof String ? "str" : value.getClass().getSimpleName(), value.toString());
    }
}
