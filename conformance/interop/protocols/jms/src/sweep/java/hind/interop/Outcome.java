// SPDX-License-Identifier: Apache-2.0
package hind.interop;

/** What the application knows about the commit or acknowledgement of a batch. */
enum Outcome {
    /** The call has returned, or the transaction manager has decided to commit. */
    CONFIRMED,
    /** The batch must have no effect. */
    UNDONE,
    UNKNOWN
}
