// SPDX-License-Identifier: Apache-2.0
//! Applies the [rule for reading messages](hind_model::management::reading) to management.xml and jolokia-access.xml.

use std::sync::LazyLock;

use hind_model::json::Json;
use hind_model::management::reading::{BROWSE, Reading, Verdict};
use hind_model::management::{Caller, Kind};

use super::{Access, Member, roles};
use crate::mbean::class::Class;
use crate::mbean::object_name::ObjectName;

/// A call of each signature of `browse`, which jolokia-access.xml can tell apart. Any one of them shows the messages.
static BROWSING: LazyLock<Vec<Member>> = LazyLock::new(|| {
    let class = Class::of(Kind::Queue);
    let signatures = class.overloads(BROWSE).into_iter();
    signatures
        .map(|it| Member::call(class, BROWSE, &vec![Json::Null; it.parameters.len()]))
        .collect()
});

/// The verdict of a file that does not restrict the MBean.
const UNRESTRICTED: Verdict = Verdict {
    is_granted: true,
    is_by_name: false,
};

/// A user whose call shows bodies or properties.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reader<'a> {
    pub access: &'a Access,
    pub caller: &'a Caller,
}

impl Reader<'_> {
    /// Whether both files let the user see the messages of `queue` by a member of the MBean `on`.
    pub fn may_read(
        self,
        reading: Reading<'_>,
        on: &ObjectName,
        member: &Member,
        queue: &ObjectName,
    ) -> bool {
        let own = self.verdicts(on, member);
        BROWSING.iter().any(|browse| {
            let mut files = own.into_iter().zip(self.verdicts(queue, browse));
            files.all(|(own, browse)| reading.allows(own, browse))
        })
    }

    /// Whether both files grant the `browse` of a queue.
    pub fn may_browse(self, queue: &ObjectName) -> bool {
        let mut verdicts = BROWSING.iter().map(|it| self.verdicts(queue, it));
        verdicts.any(|files| files.iter().all(|it| it.is_granted))
    }

    /// Those of management.xml and of jolokia-access.xml. [`Access::admit`] has refused the user if a file is unreadable.
    fn verdicts(self, name: &ObjectName, member: &Member) -> [Verdict; 2] {
        let (rules, policy) = (self.access.roles.as_ref(), self.access.policy.as_ref());
        let section = rules.and_then(|it| roles::section(it, name));
        let held = &self.caller.identity.roles;
        [
            section.map_or(UNRESTRICTED, |it| roles::verdict(it, held, member)),
            policy.map_or(UNRESTRICTED, |it| it.verdict(name, member)),
        ]
    }
}
