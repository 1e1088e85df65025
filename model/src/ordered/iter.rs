// SPDX-License-Identifier: Apache-2.0
//! The iterators of an ordered map, by ascending key. They are written out because `Flatten` generates far more code.

use std::{mem, vec};

/// Borrowed entries: the rest of a chunk, whole chunks, and the start of a chunk.
#[derive(Debug)]
pub struct Iter<'a, K, V> {
    front: &'a [(K, V)],
    middle: &'a [Vec<(K, V)>],
    back: &'a [(K, V)],
}

impl<'a, K, V> Iter<'a, K, V> {
    pub(super) fn new(front: &'a [(K, V)], middle: &'a [Vec<(K, V)>], back: &'a [(K, V)]) -> Self {
        Self {
            front,
            middle,
            back,
        }
    }
}

impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Self { ..*self }
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.front.is_empty() {
            match self.middle {
                [first, rest @ ..] => (self.front, self.middle) = (first, rest),
                [] => (self.front, self.back) = (self.back, &[]),
            }
        }
        let [(key, value), rest @ ..] = self.front else {
            return None;
        };
        self.front = rest;
        Some((key, value))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let known = self.front.len() + self.back.len();
        (known, self.middle.is_empty().then_some(known))
    }
}

impl<K, V> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.back.is_empty() {
            match self.middle {
                [rest @ .., last] => (self.back, self.middle) = (last, rest),
                [] => (self.back, self.front) = (self.front, &[]),
            }
        }
        let [rest @ .., (key, value)] = self.back else {
            return None;
        };
        self.back = rest;
        Some((key, value))
    }
}

/// Borrowed keys.
#[derive(Debug)]
pub struct Keys<'a, K, V>(pub(super) Iter<'a, K, V>);

/// Borrowed values.
#[derive(Debug)]
pub struct Values<'a, K, V>(pub(super) Iter<'a, K, V>);

macro_rules! part_of_each_entry {
    ($iterator:ident, $item:ident, $part:tt) => {
        impl<K, V> Clone for $iterator<'_, K, V> {
            fn clone(&self) -> Self {
                Self(self.0.clone())
            }
        }

        impl<'a, K, V> Iterator for $iterator<'a, K, V> {
            type Item = &'a $item;

            fn next(&mut self) -> Option<Self::Item> {
                Some(self.0.next()?.$part)
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                self.0.size_hint()
            }
        }

        impl<K, V> DoubleEndedIterator for $iterator<'_, K, V> {
            fn next_back(&mut self) -> Option<Self::Item> {
                Some(self.0.next_back()?.$part)
            }
        }
    };
}

part_of_each_entry!(Keys, K, 0);
part_of_each_entry!(Values, V, 1);

/// Entries with mutable values.
#[derive(Debug)]
pub struct IterMut<'a, K, V> {
    front: &'a mut [(K, V)],
    middle: &'a mut [Vec<(K, V)>],
    tail: &'a mut [(K, V)],
}

impl<'a, K, V> IterMut<'a, K, V> {
    pub(super) fn new(middle: &'a mut [Vec<(K, V)>], tail: &'a mut [(K, V)]) -> Self {
        Self {
            front: &mut [],
            middle,
            tail,
        }
    }
}

impl<'a, K, V> Iterator for IterMut<'a, K, V> {
    type Item = (&'a K, &'a mut V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.front.is_empty() {
            match mem::take(&mut self.middle) {
                [first, rest @ ..] => (self.front, self.middle) = (first, rest),
                [] => self.front = mem::take(&mut self.tail),
            }
        }
        let [(key, value), rest @ ..] = mem::take(&mut self.front) else {
            return None;
        };
        self.front = rest;
        Some((key, value))
    }
}

/// Owned entries. It frees each chunk when it has passed it.
#[derive(Debug)]
pub struct IntoIter<K, V> {
    front: vec::IntoIter<(K, V)>,
    middle: vec::IntoIter<Vec<(K, V)>>,
    tail: Vec<(K, V)>,
}

impl<K, V> IntoIter<K, V> {
    pub(super) fn new(middle: Vec<Vec<(K, V)>>, tail: Vec<(K, V)>) -> Self {
        let (front, middle) = (Vec::new().into_iter(), middle.into_iter());
        Self {
            front,
            middle,
            tail,
        }
    }
}

impl<K, V> Iterator for IntoIter<K, V> {
    type Item = (K, V);

    fn next(&mut self) -> Option<(K, V)> {
        if self.front.len() == 0 {
            self.front = match self.middle.next() {
                Some(chunk) => chunk.into_iter(),
                None => mem::take(&mut self.tail).into_iter(),
            };
        }
        self.front.next()
    }
}
