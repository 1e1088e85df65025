// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import javax.jms.JMSException;
import javax.jms.XAConnection;
import javax.jms.XAConnectionFactory;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;
import javax.transaction.xa.Xid;
import org.apache.activemq.artemis.core.transaction.impl.XidImpl;

/**
 * One XA branch, driven as Narayana drives it.
 *
 * A branch whose start fails is forgotten. After a failed end or prepare, it is rolled back once. A failed commit in one phase is not
 * repeated. Recovery, over a connection of its own, completes only a branch that the broker lists as prepared.
 */
final class Branch {
    final Xid xid;
    private final int attempt;
    private final XAResource resource;
    private final XAConnectionFactory factory;
    private final Events events;
    private boolean mayBePrepared;

    Branch(int attempt, XAResource resource, XAConnectionFactory factory, Events events) {
        this.xid = new XidImpl(Integer.toString(attempt).getBytes(StandardCharsets.UTF_8), 1, events.trial().getBytes(StandardCharsets.UTF_8));
        this.attempt = attempt;
        this.resource = resource;
        this.factory = factory;
        this.events = events;
    }

    static String attempt(Xid xid) {
        return new String(xid.getBranchQualifier(), StandardCharsets.UTF_8);
    }

    private interface Call {
        void run() throws XAException;
    }

    /** The call's error code, or `XA_OK`. */
    private int code(String name, Call call) {
        try {
            call.run();
            return XAResource.XA_OK;
        } catch (XAException error) {
            events.failed(name, error);
            return error.errorCode == XAResource.XA_OK ? XAException.XAER_RMERR : error.errorCode;
        }
    }

    private static boolean isRolledBack(int code) {
        return code >= XAException.XA_RBBASE && code <= XAException.XA_RBEND;
    }

    boolean start() {
        return code("start", () -> resource.start(xid, XAResource.TMNOFLAGS)) == XAResource.XA_OK;
    }

    Outcome abort() throws InterruptedException {
        code("end", () -> resource.end(xid, XAResource.TMFAIL));
        return rollBack();
    }

    private boolean end() {
        return code("end", () -> resource.end(xid, XAResource.TMSUCCESS)) == XAResource.XA_OK;
    }

    Outcome commitInOnePhase() throws InterruptedException {
        if (!end()) {
            return rollBack();
        }
        int code = code("commit-one-phase", () -> resource.commit(xid, true));
        if (code == XAResource.XA_OK) {
            return Outcome.CONFIRMED;
        }
        return isRolledBack(code) || code == XAException.XAER_RMERR ? Outcome.UNDONE : Outcome.UNKNOWN;
    }

    /** `othersAgree` is the vote of the transaction's other resources. */
    Outcome commitInTwoPhases(boolean othersAgree) throws InterruptedException {
        if (!end()) {
            return rollBack();
        }
        int[] vote = new int[1];
        mayBePrepared = true;
        if (code("prepare", () -> vote[0] = resource.prepare(xid)) != XAResource.XA_OK || !othersAgree) {
            return rollBack();
        }
        int code = vote[0] == XAResource.XA_RDONLY ? XAResource.XA_OK : code("commit", () -> resource.commit(xid, false));
        if (code == XAException.XAER_RMFAIL || code == XAException.XA_RETRY) {
            recover(true);
        } else if (code != XAResource.XA_OK) {
            events.add("heuristic", attempt, code);
        }
        return Outcome.CONFIRMED;
    }

    private Outcome rollBack() throws InterruptedException {
        int code = code("rollback", () -> resource.rollback(xid));
        if (code == XAException.XAER_PROTO) {
            events.add("refused", attempt);
        }
        if (code != XAResource.XA_OK && mayBePrepared) {
            recover(false);
        }
        return Outcome.UNDONE;
    }

    private void recover(boolean commits) throws InterruptedException {
        while (true) {
            try (XAConnection connection = factory.createXAConnection(Observer.USER, Observer.PASSWORD)) {
                XAResource recovery = connection.createXASession().getXAResource();
                if (Arrays.stream(recovery.recover(XAResource.TMSTARTRSCAN)).noneMatch(this::isOwn)) {
                    return;
                }
                if (commits) {
                    recovery.commit(xid, false);
                } else {
                    recovery.rollback(xid);
                }
            } catch (JMSException | XAException error) {
                events.failed("recover", error);
                Thread.sleep(Script.PAUSE_MILLIS);
            }
        }
    }

    private boolean isOwn(Xid other) {
        return Arrays.equals(other.getGlobalTransactionId(), xid.getGlobalTransactionId()) && attempt(other).equals(attempt(xid));
    }
}
