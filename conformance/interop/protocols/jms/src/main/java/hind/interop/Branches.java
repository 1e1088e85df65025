// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.Arrays;
import java.util.List;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.Queue;
import javax.jms.Session;
import javax.jms.XAConnection;
import javax.jms.XASession;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;
import javax.transaction.xa.Xid;

/** Branches of distributed transactions. `prepare` and `recover` are one scenario with a `kill -9` of the broker between. */
final class Branches {
    private record Name(int getFormatId, byte[] getGlobalTransactionId, byte[] getBranchQualifier) implements Xid {
        static Name of(String global) {
            return new Name(7, global.getBytes(), "branch".getBytes());
        }

        boolean is(Xid other) {
            return Arrays.equals(getGlobalTransactionId, other.getGlobalTransactionId())
                && Arrays.equals(getBranchQualifier, other.getBranchQualifier());
        }
    }

    private Branches() {
    }

    /** Commits in one phase and in two, and rolls back. */
    static void phases(Client client) throws JMSException, XAException {
        try (XAConnection connection = Factory.xa(client.port).createXAConnection(Client.USER, Client.USER)) {
            connection.start();
            XASession session = connection.createXASession();
            XAResource resource = session.getXAResource();
            Queue queue = client.queue(session);
            work(session, queue, Name.of("one phase"), 1);
            resource.commit(Name.of("one phase"), true);
            work(session, queue, Name.of("two phases"), 2);
            Expect.equal(XAResource.XA_OK, resource.prepare(Name.of("two phases")), "prepare");
            resource.commit(Name.of("two phases"), false);
            work(session, queue, Name.of("rolled back"), 4);
            resource.prepare(Name.of("rolled back"));
            resource.rollback(Name.of("rolled back"));
            Expect.equal(List.of("0", "0", "1"), Client.take(Client.auto(client.connect()).createConsumer(queue), 3), "committed");
            try {
                resource.commit(Name.of("unknown"), false);
                throw new AssertionError("an unknown branch was committed");
            } catch (XAException refusal) {
                Expect.equal(XAException.XAER_NOTA, refusal.errorCode, "unknown branch");
            }
        }
    }

    private static void work(XASession session, Queue queue, Name name, int messages) throws JMSException, XAException {
        session.getXAResource().start(name, XAResource.TMNOFLAGS);
        Client.sendNumbers(session, queue, messages);
        session.getXAResource().end(name, XAResource.TMSUCCESS);
    }

    /** Leaves two branches prepared: each takes one message and sends another. */
    static void prepare(Client client) throws JMSException, XAException {
        Session plain = Client.auto(client.connect());
        Queue in = client.queue(plain);
        Client.sendNumbers(plain, in, 2);
        XAConnection connection = Factory.xa(client.port).createXAConnection(Client.USER, Client.USER);
        connection.start();
        for (String global : List.of("commit me", "roll me back")) {
            XASession session = connection.createXASession();
            XAResource resource = session.getXAResource();
            resource.start(Name.of(global), XAResource.TMNOFLAGS);
            // Closed, because it has read ahead what the other branch is to take.
            try (MessageConsumer consumer = session.createConsumer(in)) {
                Expect.equal(1, Client.take(consumer, 1).size(), "taken in the branch");
            }
            session.createProducer(client.otherQueue(session)).send(session.createTextMessage(global));
            resource.end(Name.of(global), XAResource.TMSUCCESS);
            Expect.equal(XAResource.XA_OK, resource.prepare(Name.of(global)), "prepare");
        }
    }

    /** After the broker was killed: both branches are there, and end as they are told to. */
    static void recover(Client client) throws JMSException, XAException {
        try (XAConnection connection = Factory.xa(client.port).createXAConnection(Client.USER, Client.USER)) {
            connection.start();
            XASession session = connection.createXASession();
            XAResource resource = session.getXAResource();
            Session plain = Client.auto(client.connect());
            Queue out = client.otherQueue(plain);
            try (MessageConsumer consumer = plain.createConsumer(client.queue(plain))) {
                Expect.equal(null, consumer.receiveNoWait(), "what the branches hold");
            }
            for (String global : List.of("commit me", "roll me back")) {
                Xid[] prepared = resource.recover(XAResource.TMSTARTRSCAN | XAResource.TMENDRSCAN);
                Expect.that(Arrays.stream(prepared).anyMatch(Name.of(global)::is), global + " is not prepared");
            }
            resource.commit(Name.of("commit me"), false);
            resource.rollback(Name.of("roll me back"));
            Expect.equal(0, resource.recover(XAResource.TMSTARTRSCAN).length, "branches left");
            Expect.equal(List.of("commit me"), Client.take(plain.createConsumer(out), 1), "sent by the committed branch");
            Expect.equal(1, Client.take(plain.createConsumer(client.queue(plain)), 1).size(), "given back by the other");
        }
    }
}
