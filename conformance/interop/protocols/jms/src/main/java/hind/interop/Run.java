// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * `Run names` prints the scenarios; `Run LABEL PORT [NAME…]` runs them, each printed as one line, and ends with 1 if one
 * has failed. Steps of a longer story (`xa:prepare`) are run only when they are named.
 */
public final class Run {
    /** A scenario that takes longer hangs. */
    private static final long SECONDS = 150;

    interface Scenario {
        void run(Client client) throws Exception;
    }

    private static final Map<String, Scenario> SCENARIOS = new LinkedHashMap<>();

    static {
        SCENARIOS.put("messages", Messages::onQueue);
        SCENARIOS.put("messages-on-topic", Messages::onTopic);
        SCENARIOS.put("durable-subscription", Subscriptions::durable);
        SCENARIOS.put("shared-subscription", Subscriptions::shared);
        SCENARIOS.put("no-local", Subscriptions::noLocal);
        SCENARIOS.put("client-id", Subscriptions::clientIdIsUnique);
        SCENARIOS.put("request-reply", Subscriptions::requestAndReply);
        SCENARIOS.put("selectors", Subscriptions::selectors);
        SCENARIOS.put("browse", Acknowledging::browse);
        SCENARIOS.put("transacted", Acknowledging::transacted);
        SCENARIOS.put("client-ack", Acknowledging::byClient);
        SCENARIOS.put("individual-ack", Acknowledging::oneByOne);
        SCENARIOS.put("dead-letter", Acknowledging::deadLetter);
        SCENARIOS.put("receiving", Delivering::receiving);
        SCENARIOS.put("listener", Delivering::listener);
        SCENARIOS.put("priorities", Delivering::priorities);
        SCENARIOS.put("expiry", Delivering::expiry);
        SCENARIOS.put("scheduled", Delivering::scheduled);
        SCENARIOS.put("groups", Delivering::groups);
        SCENARIOS.put("duplicates", Delivering::duplicates);
        SCENARIOS.put("stream", Bodies::streamed);
        SCENARIOS.put("stream-compressed", Bodies::compressed);
        SCENARIOS.put("stream-browsed", Bodies::browsed);
        SCENARIOS.put("full-block", FullAddress::block);
        SCENARIOS.put("full-fail", FullAddress::fail);
        SCENARIOS.put("branches", Branches::phases);
        SCENARIOS.put("xa:prepare", Branches::prepare);
        SCENARIOS.put("xa:recover", Branches::recover);
        SCENARIOS.put("cuts:load", Cuts::underLoad);
        SCENARIOS.put("cuts:recreate", Cuts::recreating);
        SCENARIOS.put("pair:connect", Pairs::connect);
        SCENARIOS.put("pair:outlive-relay", Pairs::outliveRelay);
        SCENARIOS.put("pair:fail-over", Pairs::failOver);
        SCENARIOS.put("http-bodies:run", Tunnels::bodies);
        SCENARIOS.put("http-waiting:run", Tunnels::waiting);
        SCENARIOS.put("http-flood:run", Tunnels::flood);
        SCENARIOS.put("http-failover:run", Tunnels::failOver);
        SCENARIOS.put("mqtt:answer", Mqtt::answer);
        SCENARIOS.put("amqp:answer", Amqp::answer);
        Factory.adapt(SCENARIOS);
    }

    private Run() {
    }

    public static void main(String[] arguments) throws InterruptedException {
        Set<String> all = SCENARIOS.keySet();
        if (arguments[0].equals("names")) {
            all.forEach(System.out::println);
            return;
        }
        List<String> named = Arrays.asList(arguments).subList(2, arguments.length);
        List<String> chosen = named.isEmpty() ? all.stream().filter(name -> !name.contains(":")).toList() : named;
        boolean failed = false;
        for (String name : chosen) {
            failed |= !run(arguments[0], Integer.parseInt(arguments[1]), name);
        }
        // Threads of a client that hangs do not keep the process.
        Runtime.getRuntime().halt(failed ? 1 : 0);
    }

    private static boolean run(String label, int port, String name) throws InterruptedException {
        Throwable[] failure = new Throwable[1];
        Thread thread = new Thread(() -> {
            try (Client client = new Client(name.split(":")[0], port)) {
                SCENARIOS.get(name).run(client);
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
        String time = String.format("%.1f s", (System.nanoTime() - began) / 1e9);
        System.out.println((failure[0] == null ? "ok      " : "FAILED  ") + label + " " + name + " (" + time + ")");
        if (failure[0] != null) {
            failure[0].printStackTrace(System.out);
        }
        System.out.flush();
        return failure[0] == null;
    }
}
