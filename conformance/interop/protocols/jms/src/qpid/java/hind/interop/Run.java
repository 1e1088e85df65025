// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.ArrayList;
import java.util.List;

/**
 * `Run PORT ONLY` runs the scenarios whose name or title contains ONLY, each printed as one line, and ends with 1 if one has
 * failed. With `-Dhind.artemis=true` it leaves out what Artemis itself does wrong.
 */
public final class Run {
    /** A scenario that takes longer hangs. */
    private static final long SECONDS = 90;
    /** Keeps the destinations of this run apart from those of another on the same broker. */
    private static final String RUN = Long.toString(System.currentTimeMillis(), 36);
    private static final List<Scenario> SCENARIOS = new ArrayList<>();

    private interface Story {
        void run(Client client) throws Exception;
    }

    private record Scenario(String name, String title, Story story, boolean betterThanArtemis) {
    }

    static {
        scenario("queue", "every type of message, to a queue → arrives with its headers and typed properties", Messages::onQueue);
        scenario("topic", "every type of message, to a topic → the same", Messages::onTopic);
        scenario("large", "bodies of 10 MiB → arrive whole", Destinations::large);
        scenario("reply-queue", "a question with a temporary queue → is answered there", Subscriptions::requestAndReply);
        scenario("reply-topic", "a question with a temporary topic → every subscriber of it has the answer", Destinations::replyTopic);
        scenario("temporary", "a temporary queue whose connection is closed → is gone", Destinations::temporaryGoes);
        scenario("queue-of-address", "`address::queue` → the one queue of a topic's subscription", Destinations::queueOfAddress);
        scenario("anonymous", "a producer without destination → sends to any, queue or topic", Destinations::anonymous);
        scenario("durable", "a durable subscriber is away → its messages wait, until it unsubscribes", Subscriptions::durable);
        scenario("shared", "consumers share a subscription → each message reaches one of them", Subscriptions::shared);
        scenario("no-local", "a subscriber with noLocal → has what others send", Subscriptions::noLocal);
        scenario("client-id", "a client id that is in use → is refused", Subscriptions::clientIdIsUnique);
        scenario("selectors", "consumers with selectors → each has what it selects, the rest stays", Subscriptions::selectors);
        scenario("browse", "a browser, with and without selector → sees all in order and takes nothing", Acknowledging::browse);
        scenario("transacted", "commit and rollback → of what is sent and of what is received", Acknowledging::transacted);
        scenario("client-ack", "CLIENT_ACKNOWLEDGE → recover gives back what is not acknowledged", Acknowledging::byClient);
        scenario("individual-ack", "individual acknowledgement → the others come again", Acknowledging::oneByOne);
        scenario("dead-letter", "ten attempts → the message is in the dead-letter queue", Acknowledging::deadLetter);
        // With nothing read ahead the client drains, and Artemis now and then answers that there is nothing when there is.
        betterThanArtemis("receiving", "receiving from an empty queue → ends in time; what is there comes at once", Delivering::receiving);
        scenario("listener", "a listener → has a thousand messages in order", Delivering::listener);
        scenario("completion", "asynchronous sends → are confirmed in order", Destinations::completion);
        scenario("priorities", "messages of several priorities → the highest first", Delivering::priorities);
        scenario("expiry", "a message outlives its time → it is in the expiry queue", Delivering::expiry);
        scenario("scheduled", "a delivery delay → the message comes after it", Delivering::scheduled);
        scenario("groups", "messages of a group → reach one consumer", Delivering::groups);
        scenario("duplicates", "a duplicate id again → the message is confirmed and dropped", Delivering::duplicates);
        scenario("password", "a wrong password → is refused as a matter of security", Destinations::wrongPassword);
    }

    private Run() {
    }

    private static void scenario(String name, String title, Story story) {
        SCENARIOS.add(new Scenario(name, title, story, false));
    }

    private static void betterThanArtemis(String name, String title, Story story) {
        SCENARIOS.add(new Scenario(name, title, story, true));
    }

    public static void main(String[] arguments) throws InterruptedException {
        int port = Integer.parseInt(arguments[0]);
        int passed = 0;
        int failed = 0;
        for (Scenario scenario : SCENARIOS) {
            if (!(scenario.name + " " + scenario.title).contains(arguments[1])) {
                continue;
            }
            if (scenario.betterThanArtemis && Boolean.getBoolean("hind.artemis")) {
                System.out.println("skipped " + scenario.name + ": " + scenario.title);
                continue;
            }
            if (passes(scenario, port)) {
                passed++;
            } else {
                failed++;
            }
        }
        System.out.println(passed + " passed, " + failed + " failed");
        System.out.flush();
        // Threads of a client that hangs do not keep the process.
        Runtime.getRuntime().halt(failed > 0 || passed == 0 ? 1 : 0);
    }

    private static boolean passes(Scenario scenario, int port) throws InterruptedException {
        Throwable[] failure = new Throwable[1];
        Thread thread = new Thread(() -> {
            try (Client client = new Client(scenario.name + "." + RUN, port)) {
                scenario.story.run(client);
            } catch (Throwable error) {
                failure[0] = error;
            }
        });
        long began = System.nanoTime();
        thread.setDaemon(true);
        thread.start();
        thread.join(SECONDS * 1000);
        if (thread.isAlive()) {
            failure[0] = new AssertionError("not done after " + SECONDS + " s");
            failure[0].setStackTrace(thread.getStackTrace());
        }
        String seconds = String.format("%.2f s", (System.nanoTime() - began) / 1e9);
        System.out.println((failure[0] == null ? "ok      " : "FAILED  ") + scenario.name + ": " + scenario.title + " (" + seconds + ")");
        if (failure[0] != null) {
            failure[0].printStackTrace(System.out);
        }
        System.out.flush();
        return failure[0] == null;
    }
}
