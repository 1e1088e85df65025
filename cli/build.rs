// SPDX-License-Identifier: Apache-2.0
//! Records the commit that `hind --version` prints.

#[path = "build/commit.rs"]
mod commit;

use std::env;
use std::path::PathBuf;

fn main() -> Result<(), String> {
    let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").expect("Cargo sets it"));
    let found = commit::find(&package, &env::var("HIND_COMMIT").unwrap_or_default())?;
    println!("cargo::rerun-if-env-changed=HIND_COMMIT");
    for path in found.watched {
        println!("cargo::rerun-if-changed={}", path.display());
    }
    let id = found.id.unwrap_or_default();
    println!("cargo::rustc-env=HIND_BUILT_FROM={id}");
    Ok(())
}
