// SPDX-License-Identifier: Apache-2.0
package hind.interop;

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

/** XA as OpenWire has it: the client redelivers after a rollback, and start, join and resume are one command. */
final class XaBranches {
    record Name(int getFormatId, byte[] getGlobalTransactionId, byte[] getBranchQualifier) implements Xid {
        Name(String global) {
            this(7, global.getBytes(), new byte[] {1});
        }
    }

    private XaBranches() {
    }

    private static XAConnection connect(Client client) throws JMSException {
        XAConnection connection = Factory.xa(client.port).createXAConnection(Client.USER, Client.USER);
        connection.start();
        return connection;
    }

    /** A message is consumed once, whether its branch was prepared or not and whichever connection rolls it back. */
    static void rollback(Client client) throws JMSException, XAException {
        Session plain = Client.auto(client.connect());
        Queue queue = client.queue(plain);
        Client.sendNumbers(plain, queue, 1);
        try (XAConnection connection = connect(client); XAConnection other = connect(client)) {
            XASession session = connection.createXASession();
            XAResource own = session.getXAResource();
            XAResource foreign = other.createXASession().getXAResource();
            MessageConsumer consumer = session.createConsumer(queue);
            for (String step : List.of("unprepared", "prepared", "foreign", "committed")) {
                Xid xid = new Name("rollback " + step);
                own.start(xid, XAResource.TMNOFLAGS);
                Expect.equal(List.of("0"), Client.take(consumer, 1), step);
                own.end(xid, XAResource.TMSUCCESS);
                if (!step.equals("unprepared")) {
                    Expect.equal(XAResource.XA_OK, own.prepare(xid), step);
                }
                if (step.equals("committed")) {
                    foreign.commit(xid, false);
                } else {
                    (step.equals("foreign") ? foreign : own).rollback(xid);
                }
                Expect.equal(List.of(), Queues.drain(client, queue), "for another consumer, " + step);
            }
        }
        Expect.equal(List.of(), Queues.drain(client, queue), "left in the queue");
    }

    /** A branch is suspended, resumed, and joined by a second connection. */
    static void join(Client client) throws JMSException, XAException {
        Xid xid = new Name("joined");
        try (XAConnection first = connect(client); XAConnection second = connect(client)) {
            XASession one = first.createXASession();
            XASession two = second.createXASession();
            Queue queue = client.queue(one);
            Expect.that(one.getXAResource().isSameRM(two.getXAResource()), "the same resource manager");
            work(one, xid, XAResource.TMNOFLAGS, XAResource.TMSUSPEND, queue);
            work(one, xid, XAResource.TMRESUME, XAResource.TMSUCCESS, queue);
            work(two, xid, XAResource.TMJOIN, XAResource.TMSUCCESS, queue);
            two.close();
            Expect.equal(List.of(), Queues.drain(client, queue), "before the commit");
            one.getXAResource().commit(xid, true);
            Expect.equal(List.of("0", "0", "0"), Queues.drain(client, queue), "after the commit");
        }
    }

    private static void work(XASession session, Xid xid, int start, int end, Queue queue) throws JMSException, XAException {
        session.getXAResource().start(xid, start);
        Client.sendNumbers(session, queue, 1);
        session.getXAResource().end(xid, end);
    }
}
