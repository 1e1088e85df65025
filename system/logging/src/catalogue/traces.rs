// SPDX-License-Identifier: Apache-2.0
//! Log messages about the export of traces.

subject! {
    "Tracing";

    NOT_STARTED = HIND1301, Warn, ends: Restart,
        meaning: "The [export of traces](../guides/tracing.md) cannot start. The broker serves without tracing.",
        action: "Correct the variable or file that the line names, and restart the broker.";
    EXPORT_FAILED = HIND1302, Warn, ends: Silence,
        meaning: "The OTLP receiver is unreachable, slow or has refused spans, which are lost. Messages are not affected. \
            It is logged once a minute.",
        action: "Check the receiver, and `OTEL_EXPORTER_OTLP_ENDPOINT`.";
    SPANS_DROPPED = HIND1303, Warn, ends: Event,
        meaning: "Spans were dropped because the export queue was full. Messages are not affected. It is logged once a minute.",
        action: "Sample fewer messages, or raise `OTEL_BSP_MAX_QUEUE_SIZE`.";
}
