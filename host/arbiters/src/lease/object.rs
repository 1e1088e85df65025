// SPDX-License-Identifier: Apache-2.0
//! The content of a Lease object.
//!
//! ```text
//! spec.holderIdentity        <hostname>_<broker id>; empty after a release
//! annotation hind/lock       the node id or lock id
//! annotation hind/register   the epoch, the holder and the in-sync set, in Base64
//! ```
//! The Lease `hind-pair-<pair key>` has only `hind/lock`, and is the record of a pair without a `lease-name`.
//!
//! Fields that Hind does not know, such as Helm's labels, are written back unchanged.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hind_ha::arbiter::Register;
use hind_ha::arbiter::codec::{register_from_bytes, register_to_bytes};
use hind_ha::identity::{BrokerId, NodeId};
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::expiry::Lock;

const LOCK: &str = "hind/lock";
const REGISTER: &str = "hind/register";

/// *Invariant*: `spec`, `metadata` and `metadata.annotations` are objects.
pub(super) struct Lease(Value);

impl From<Value> for Lease {
    fn from(mut value: Value) -> Self {
        for path in [&["spec"][..], &["metadata"], &["metadata", "annotations"]] {
            let part = path.iter().fold(&mut value, |part, key| &mut part[key]);
            if !part.is_object() {
                *part = json!({});
            }
        }
        Self(value)
    }
}

impl Lease {
    /// An object that does not exist yet. Without a resource version, `PUT` creates it and never replaces one.
    pub fn named(name: &str) -> Self {
        json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": name}})
            .into()
    }

    pub fn value(&self) -> &Value {
        &self.0
    }

    fn annotation(&self, key: &str) -> Option<&str> {
        self.0["metadata"]["annotations"][key].as_str()
    }

    fn holder(&self) -> Option<&str> {
        self.0["spec"]["holderIdentity"].as_str()
    }

    /// The host name is left out: a pod may come back under another one, and two pods may be given the same.
    fn is_held_by(&self, broker: BrokerId) -> bool {
        let id = self.holder().and_then(|holder| holder.rsplit_once('_'));
        id.is_some_and(|(_, id)| id == broker.to_string())
    }

    pub fn register(&self, lock: &str) -> Result<Option<Register>, String> {
        let name = self.0["metadata"]["name"].as_str().unwrap_or_default();
        if let Some(other) = self.annotation(LOCK).filter(|it| *it != lock) {
            return Err(format!(
                "the Lease {name} belongs to the lock {other:?} (give each pair its own lease-name, or delete the Lease if \
                 its brokers are gone)"
            ));
        }
        let decode = |text| {
            let register = STANDARD
                .decode(text)
                .ok()
                .and_then(|it| register_from_bytes(&it));
            register.ok_or_else(|| {
                format!("the annotation {REGISTER} of the Lease {name} is damaged or was not written by Hind")
            })
        };
        self.annotation(REGISTER).map(decode).transpose()
    }

    /// The lock as `broker` sees it. `default` is the duration of a Lease that states none.
    pub fn lock(&self, broker: BrokerId, default: Duration) -> Lock {
        match self.holder() {
            None => Lock::Blank,
            Some(holder) if holder.is_empty() || self.is_held_by(broker) => Lock::Available,
            Some(_) => {
                let seconds = self.0["spec"]["leaseDurationSeconds"].as_u64();
                let seconds = seconds.map(|seconds| seconds.min(u32::MAX.into()));
                Lock::Taken {
                    version: self.0["metadata"]["resourceVersion"].to_string(),
                    duration: seconds.map_or(default, Duration::from_secs),
                    is_hind: self.annotation(REGISTER).is_some(),
                }
            }
        }
    }

    /// The node id that this Lease belongs to.
    pub fn node_id(&self) -> Option<NodeId> {
        NodeId::named(self.annotation(LOCK)?)
    }

    pub fn set_node_id(&mut self, node: NodeId) {
        self.0["metadata"]["annotations"][LOCK] = node.to_string().into();
    }

    pub fn set_register(&mut self, lock: &str, register: &Register) {
        let annotations = &mut self.0["metadata"]["annotations"];
        annotations[LOCK] = lock.into();
        annotations[REGISTER] = STANDARD.encode(register_to_bytes(register)).into();
    }

    /// Takes or renews the lock.
    pub fn hold(&mut self, hostname: &str, broker: BrokerId, duration: Duration, now: Timestamp) {
        if !self.is_held_by(broker) {
            let before = self.0["spec"]["leaseTransitions"].as_i64();
            let transitions = before.map_or(0, |count| count.clamp(0, i64::from(i32::MAX) - 1) + 1);
            self.0["spec"]["leaseTransitions"] = transitions.into();
            self.0["spec"]["acquireTime"] = micro_time(now);
        }
        self.set_holder(&format!("{hostname}_{broker}"), duration, now);
    }

    /// Artemis never takes a Lease without a holder or a renewal time, so both stay, as in Kubernetes's own leader election.
    pub fn release(&mut self, now: Timestamp) {
        self.set_holder("", Duration::from_secs(1), now);
    }

    fn set_holder(&mut self, holder: &str, duration: Duration, now: Timestamp) {
        let spec = &mut self.0["spec"];
        // A write that changes nothing keeps the resource version, and the peer would not see the renewal.
        let step = SignedDuration::from_micros((spec["renewTime"] == micro_time(now)).into());
        spec["renewTime"] = micro_time(now + step);
        spec["holderIdentity"] = holder.into();
        spec["leaseDurationSeconds"] = duration.as_secs().into();
    }
}

fn micro_time(time: Timestamp) -> Value {
    format!("{time:.6}").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: BrokerId = BrokerId([1; 16]);
    const B: BrokerId = BrokerId([2; 16]);
    const TEN: Duration = Duration::from_secs(10);
    /// Format level 2.
    const GOLDEN: &str = include_str!("golden.json");

    fn register() -> Register {
        Register {
            epoch: 3,
            holder: A,
            in_sync: vec![A, B],
        }
    }

    fn golden() -> Lease {
        serde_json::from_str::<Value>(GOLDEN).expect("JSON").into()
    }

    #[test]
    fn a_lease_that_helm_created_is_written_as_the_golden_one_and_read_back() {
        let metadata = json!({"name": "pair", "resourceVersion": "7", "labels": {"app": "hind"}});
        let mut lease = Lease::from(json!({"metadata": metadata}));
        assert_eq!(
            (lease.lock(A, TEN), lease.register("id")),
            (Lock::Blank, Ok(None))
        );
        lease.set_register("id", &register());
        lease.hold("pod_0", A, TEN, Timestamp::UNIX_EPOCH);
        assert_eq!(lease.value(), golden().value(), "{:#}", lease.value());
        assert_eq!(lease.register("id"), Ok(Some(register())));
        assert_eq!(lease.lock(A, TEN), Lock::Available);
        let by_peer = lease.lock(B, Duration::ZERO);
        assert!(matches!(
            by_peer,
            Lock::Taken {
                duration: TEN,
                is_hind: true,
                ..
            }
        ));
    }

    #[test]
    fn a_renewal_changes_the_object_even_if_the_clock_stands_still() {
        let mut lease = golden();
        lease.hold("pod_0", A, TEN, Timestamp::UNIX_EPOCH);
        assert_ne!(lease.value(), golden().value());
        assert_eq!(lease.value()["spec"]["leaseTransitions"], 0);
    }

    #[test]
    fn a_release_frees_the_lock_and_keeps_the_register() {
        let mut lease = golden();
        lease.release(Timestamp::UNIX_EPOCH);
        assert_eq!(lease.lock(B, TEN), Lock::Available);
        assert_eq!(lease.register("id"), Ok(Some(register())));
        lease.hold("pod_0", B, TEN, Timestamp::UNIX_EPOCH);
        assert_eq!(lease.value()["spec"]["leaseTransitions"], 1);
    }

    #[test]
    fn the_register_of_another_lock_or_a_damaged_one_is_an_error() {
        let mut lease = golden();
        let error = lease.register("other").expect_err("another lock");
        assert!(error.contains("belongs to the lock \"id\""), "{error}");
        lease.0["metadata"]["annotations"][REGISTER] = "AAAA".into();
        assert!(lease.register("id").is_err_and(|it| it.contains("damaged")));
    }
}
