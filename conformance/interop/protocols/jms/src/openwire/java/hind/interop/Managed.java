// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.Session;
import javax.jms.TemporaryQueue;
import javax.jms.TextMessage;

/** How management shows and closes an OpenWire client. */
final class Managed {
    private static final String OF_CLIENT = """
        ["{\\"field\\":\\"clientID\\",\\"operation\\":\\"EQUALS\\",\\"value\\":\\"managed\\"}",1,10]""";

    private Managed() {
    }

    /** The scenario does not close this connection itself: that may throw once the broker has closed it. */
    static void listedAndClosed(Client client) throws Exception {
        Connection connection = Factory.of(client.port, Map.of()).createConnection(Client.USER, Client.USER);
        connection.setClientID("managed");
        CountDownLatch closed = new CountDownLatch(1);
        connection.setExceptionListener(error -> closed.countDown());
        Session session = Client.auto(connection);
        session.createProducer(client.otherQueue(session));
        session.createConsumer(client.queue(session));
        Session operator = Client.auto(client.connect());
        String connections = manage(operator, "listConnections", OF_CLIENT);
        Expect.equal("OPENWIRE", member(connections, "protocol"), "the connection's protocol");
        Expect.equal("OpenWireConnection", member(connections, "implementation"), "the implementation");
        Expect.equal("managed", member(manage(operator, "listSessions", OF_CLIENT), "clientID"), "a session's client id");
        String producers = manage(operator, "listProducers", OF_CLIENT);
        Expect.equal(client.otherQueue(session).getQueueName(), member(producers, "address"), "the producer's address");
        Expect.that(member(producers, "name").startsWith("ID:"), "the producer's name in " + producers);
        String consumers = manage(operator, "listConsumers", OF_CLIENT);
        Expect.equal(client.queue(session).getQueueName(), member(consumers, "queue"), "the consumer's queue");
        String id = member(connections, "connectionID");
        Expect.equal("[true]", manage(operator, "closeConnectionWithID", "[\"" + id + "\"]"), "closeConnectionWithID");
        Expect.that(closed.await(Client.PATIENCE, TimeUnit.MILLISECONDS), "the connection is still open");
    }

    private static String manage(Session session, String operation, String parameters) throws JMSException {
        TemporaryQueue replies = session.createTemporaryQueue();
        TextMessage request = session.createTextMessage(parameters);
        request.setStringProperty("_AMQ_ResourceName", "broker");
        request.setStringProperty("_AMQ_OperationName", operation);
        request.setJMSReplyTo(replies);
        session.createProducer(session.createQueue("activemq.management")).send(request);
        return Client.take(session.createConsumer(replies), 1).get(0).replace("\\", "");
    }

    /** The first text member of that name. */
    private static String member(String json, String name) {
        Matcher matcher = Pattern.compile("\"" + name + "\":\"([^\"]*)\"").matcher(json);
        Expect.that(matcher.find(), "no " + name + " in " + json);
        return matcher.group(1);
    }
}
