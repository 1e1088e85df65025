// SPDX-License-Identifier: Apache-2.0
//! Which mirrored messages a page may hold, so that an acknowledgement reads no other page.

use std::sync::Arc;

use hind_model::id::PageId;
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;
use hind_model::site::mirror::MirrorId;

use crate::address::pages::Stage;
use crate::journal::record::{Row, RowKey, Span, Table};
use crate::store::Store;
use crate::turn::Turn;

/// How far a span grows beyond the id that it must cover, so that few messages need a record.
const AHEAD: u64 = 1_024;

/// The entries of [`Table::MirrorSpans`], by page.
#[derive(Debug, Default)]
pub(crate) struct Spans(OrderedMap<PageId, Vec<Span>>);

impl Spans {
    /// The origins of the mirrored messages that the page may hold.
    pub fn origins(&self, page: PageId) -> impl Iterator<Item = &str> {
        self.0
            .get(&page)
            .into_iter()
            .flatten()
            .map(|it| &*it.origin)
    }

    /// Whether the page may hold a message with this mark.
    pub fn covers(&self, page: PageId, message: MirrorId<'_>) -> bool {
        let mut spans = self.0.get(&page).into_iter().flatten();
        spans.any(|it| (it.first..=it.last).contains(&message.id) && *it.origin == *message.origin)
    }
}

/// Records that a page holds this message, if it has the identity of a mirrored one.
#[inline]
pub(crate) fn note_span(store: &mut Store, page: PageId, message: &Message, turn: &mut Turn<'_>) {
    if let Some(identity) = MirrorId::of(message)
        && !store.mirrors.spans.covers(page, identity)
    {
        widen_span(store, page, identity, turn);
    }
}

fn widen_span(store: &mut Store, page: PageId, message: MirrorId<'_>, turn: &mut Turn<'_>) {
    if !store.mirrors.spans.0.contains_key(&page) {
        prune_spans(store, turn);
    }
    let spans = store.mirrors.spans.0.entry(page).or_default();
    let at = spans.iter().position(|it| *it.origin == *message.origin);
    let at = at.unwrap_or_else(|| {
        let (origin, first) = (message.origin.into(), message.id);
        spans.push(Span {
            origin,
            first,
            last: first,
        });
        spans.len() - 1
    });
    let span = &mut spans[at];
    span.first = span.first.min(message.id);
    span.last = span.last.max(message.id.saturating_add(AHEAD));
    let row = Row::MirrorSpan(page, span.clone());
    let record = store.row_record(row, turn.wall().stamp(), turn);
    store.write(None, &[record], false, turn);
}

/// Removes the spans of deleted pages.
fn prune_spans(store: &mut Store, turn: &mut Turn<'_>) {
    let (state, mut removals) = (&store.state, Vec::new());
    store.mirrors.spans.0.retain(|page, spans| {
        let is_gone = state.pages.get(*page).is_none();
        for span in spans.iter().filter(|_| is_gone) {
            let key = RowKey::MirrorSpan(*page, &span.origin);
            removals.extend(state.cluster_entries().removal(key));
        }
        !is_gone
    });
    store.write(None, &removals, false, turn);
}

/// After recovery: reads the spans, and adds any that a crash has cut off behind its message.
pub(crate) fn restore_spans(store: &mut Store, turn: &mut Turn<'_>) {
    for row in store.state.cluster_entries().rows(Table::MirrorSpans) {
        if let Row::MirrorSpan(page, span) = row {
            let spans = store.mirrors.spans.0.entry(*page).or_default();
            spans.push(span.clone());
        }
    }
    prune_spans(store, turn);
    let open = store
        .state
        .pages
        .iter()
        .filter(|(_, it)| it.stage < Stage::Sealed);
    let open = open.flat_map(|(id, page)| {
        page.unwritten
            .iter()
            .map(move |it| (id, &it.record.message))
    });
    let marked = open.filter(|(_, it)| MirrorId::of(it).is_some());
    for (page, message) in Vec::from_iter(marked.map(|(id, it)| (id, Arc::clone(it)))) {
        note_span(store, page, &message, turn);
    }
}
