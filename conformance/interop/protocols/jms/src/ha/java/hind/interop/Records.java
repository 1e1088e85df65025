// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.util.HashSet;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/** The lines that `ha/records.py` describes, and what is acknowledged and has not arrived yet. */
final class Records {
    private final PrintStream file;
    private final Set<String> received = new HashSet<>();
    private final Set<String> missing = new HashSet<>();
    private int acknowledged;
    /** All that came, also what had come before. */
    private int arrivals;

    Records(String path) throws IOException {
        file = new PrintStream(new FileOutputStream(path, true), true);
    }

    synchronized void acked(String stream, int number, long sentAt, String broker) {
        acknowledged++;
        if (!received.contains(stream + " " + number)) {
            missing.add(stream + " " + number);
        }
        file.println("acked " + stream + " " + number + " " + seconds(sentAt) + " " + seconds(System.nanoTime()) + " " + broker);
    }

    synchronized void failed(String stream, int number, long sentAt, String broker) {
        file.println("failed " + stream + " " + number + " " + seconds(sentAt) + " " + seconds(System.nanoTime()) + " " + broker);
    }

    synchronized void got(String stream, int number, String broker) {
        arrivals++;
        received.add(stream + " " + number);
        missing.remove(stream + " " + number);
        file.println("got " + stream + " " + number + " " + seconds(System.nanoTime()) + " " + broker);
        notifyAll();
    }

    synchronized int acknowledged() {
        return acknowledged;
    }

    /** Returns when everything acknowledged has arrived, or nothing has for so long; the answer is how many are missing. */
    synchronized int waitForAll(long silenceSeconds) throws InterruptedException {
        int before = -1;
        while (!missing.isEmpty() && before != arrivals) {
            before = arrivals;
            wait(TimeUnit.SECONDS.toMillis(silenceSeconds));
        }
        return missing.size();
    }

    /** `System.nanoTime` is the monotonic clock that Python reads, too. */
    private static String seconds(long nanos) {
        return String.format(Locale.ROOT, "%.6f", nanos / 1e9);
    }
}
