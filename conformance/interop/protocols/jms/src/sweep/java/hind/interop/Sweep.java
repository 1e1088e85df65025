// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The clients' side of the sweep of cuts; see ../../../../../sweep/README.md.
 *
 * Each line of the input is a command, whose second word names its trial. The commands run side by side. Each line of the output is
 * an event, whose first word names its trial. A command's last event is `done` or `crashed`.
 */
public final class Sweep {
    private static final Map<String, Script> SCRIPTS = new ConcurrentHashMap<>();
    private static volatile Observer observer;

    private Sweep() {
    }

    public static void main(String[] arguments) throws Exception {
        Library library = Library.valueOf(arguments[0].toUpperCase());
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            new Thread(() -> run(library, words), words[1]).start();
        }
        Runtime.getRuntime().halt(0);
    }

    private static void run(Library library, String[] words) {
        Events events = new Events(words[1]);
        try {
            switch (words[0]) {
                case "observe" -> observer = new Observer(library, Integer.parseInt(words[2]));
                case "fill" -> observer.fill(events.trial(), Integer.parseInt(words[2]));
                case "run" -> {
                    Script script = new Script(library, events, () -> observer, words);
                    SCRIPTS.put(events.trial(), script);
                    script.run();
                }
                case "abandon" -> SCRIPTS.remove(words[2]).abandon();
                case "audit" -> observer.audit(events, SCRIPTS.remove(events.trial()).branches());
                default -> throw new IllegalArgumentException(words[0]);
            }
            events.add("done");
        } catch (Exception error) {
            events.add("crashed", error);
        }
    }
}
