// SPDX-License-Identifier: Apache-2.0
//! Damage to sealed files, applied to the part that is about to be read.

use bytes::Bytes;

use super::{Bulk, Entry, Fault, File, Name, Random, small};

/// A record of damage to a sealed file, from which the checks know what may be missing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Damage {
    /// The file.
    pub name: Name,
    /// The kind of damage.
    pub fault: Fault,
    /// The offset of the flipped bit, or the remaining length.
    pub at: u64,
}

/// What may happen to a file of that kind.
pub(super) fn faults_of(name: Name) -> &'static [Fault] {
    match name {
        Name::Page(_) => &Fault::OF_PAGES,
        Name::Body(_) => &Fault::OF_BODIES,
    }
}

impl Bulk {
    /// What has been done to sealed files.
    pub fn damage(&self) -> &[Damage] {
        &self.damage
    }

    /// Whether anything has been done to the file.
    pub fn is_damaged(&self, name: Name) -> bool {
        self.damage.iter().any(|damage| damage.name == name)
    }

    /// What was in the files that have been damaged since this was last asked.
    pub fn take_before_damage(&mut self) -> Vec<(Name, Vec<u8>)> {
        std::mem::take(&mut self.before_damage)
    }

    /// The damage of a file, if another disk has a copy of its damaged content.
    pub fn damage_copied_to(&self, other: &Self, name: Name) -> Option<Damage> {
        let (damage, content) = self.after_damage.get(&name)?;
        (other.content(name)? == *content).then_some(*damage)
    }

    /// Records damage that a file has now.
    pub fn note_damage(&mut self, damage: Damage) {
        if let Some(content) = self.content(damage.name) {
            self.after_damage.insert(damage.name, (damage, content));
        }
        self.damage.push(damage);
    }

    /// Deletes a sealed file, if there is one.
    pub(in crate::simulator::disk) fn lose_file(&mut self, random: &mut Random) -> bool {
        let sealed = self.files.iter().filter(|(_, entry)| entry.sealed);
        let names: Vec<Name> = sealed.map(|(name, _)| *name).collect();
        if names.is_empty() {
            return false;
        }
        let name = random.pick(&names);
        // Only one file can be put back, so the previous one returns first.
        self.return_lost_file(|_| true);
        self.lost = self.files.remove_entry(&name);
        true
    }

    /// Puts the file of [`Bulk::lose_file`] back, if it is still missing and `is_needed`.
    pub fn return_lost_file(&mut self, is_needed: impl Fn(Name) -> bool) {
        if let Some((name, entry)) = self.lost.take_if(|it| is_needed(it.0)) {
            self.files.entry(name).or_insert(entry);
        }
    }

    /// Whether a broker is right to report the file as damaged. It never is for a missing one.
    pub fn is_unsound(&self, name: Name) -> bool {
        self.is_damaged(name) && self.files.contains_key(&name)
    }

    /// Puts an empty file in the place of each body that has vanished, as `hind data give-up` does. Returns whether there
    /// was any.
    pub fn replace_vanished(&mut self) -> bool {
        let mut names = Vec::from_iter(self.damage.iter().map(|it| it.name));
        names.retain(|name| self.replace_if_vanished(*name));
        !names.is_empty()
    }

    pub(super) fn replace_if_vanished(&mut self, name: Name) -> bool {
        let is_gone = |it: &Damage| (it.name, it.fault) == (name, Fault::BodyGone);
        let has_vanished = self.damage.iter().any(is_gone) && !self.files.contains_key(&name);
        if has_vanished {
            self.patch(name, 0, Bytes::new());
        }
        has_vanished
    }

    /// Flips a bit of a sealed file, or cuts it short.
    pub fn spoil(&mut self, name: Name) {
        let fault = self.random.pick(&[Fault::PageFlipped, Fault::PageCut]);
        self.damage_file(name, 0, u32::MAX, fault);
    }

    /// Overwrites a part of a file and syncs it.
    pub(super) fn patch(&mut self, name: Name, offset: u64, bytes: Bytes) {
        let entry = self.files.entry(name).or_insert_with(|| Entry {
            file: File::new(Vec::new()),
            sealed: true,
            finished: true,
            aside: false,
        });
        entry.file.write(offset, bytes);
        entry.file.sync();
    }

    /// Whether there is something in this part of a sealed file that could be damaged.
    pub(super) fn can_damage(&self, name: Name, offset: u64, length: u32) -> bool {
        let entry = self.files.get(&name);
        length > 0 && entry.is_some_and(|entry| entry.sealed && entry.file.len() > offset)
    }

    /// Permanently damages the part of a sealed file that is about to be read.
    pub(super) fn damage_file(&mut self, name: Name, offset: u64, length: u32, fault: Fault) {
        let entry = self.files.get_mut(&name);
        let entry = entry.expect("nothing has been carried out since the fault was chosen");
        self.before_damage.push((name, entry.file.read()));
        let end = entry.file.len().min(offset + u64::from(length));
        let at = offset + self.random.below(end - offset);
        match fault {
            Fault::PageFlipped | Fault::BodyFlipped => {
                let bit = self.random.below(8) as u8;
                entry.file.flip(small(at), bit);
            }
            Fault::PageCut | Fault::BodyCut => entry.file.cut(small(at)),
            Fault::BodyGone => drop(self.files.remove(&name)),
            _ => unreachable!("{fault:?} damages no file"),
        }
        self.note_damage(Damage { name, fault, at });
    }
}
