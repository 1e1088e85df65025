// SPDX-License-Identifier: Apache-2.0
//! The embedded style sheet, script and icon.

use http::HeaderValue;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};

use crate::Response;

/// Path, content type and content.
const ASSETS: [(&str, &str, &[u8]); 3] = [
    (
        "/assets/console.css",
        "text/css; charset=utf-8",
        include_bytes!("../../assets/console.css"),
    ),
    (
        "/assets/console.js",
        "text/javascript; charset=utf-8",
        include_bytes!("../../assets/console.js"),
    ),
    (
        "/assets/icon.svg",
        "image/svg+xml",
        include_bytes!("../../assets/icon.svg"),
    ),
];

/// A hash (FNV-1a) of the assets. It is part of their URLs, so a browser may keep them until an upgrade changes one.
pub(super) const VERSION: u64 = {
    let (mut hash, mut asset) = (0xcbf2_9ce4_8422_2325_u64, 0);
    while asset < ASSETS.len() {
        let mut rest = ASSETS[asset].2;
        while let [byte, tail @ ..] = rest {
            hash = (hash ^ *byte as u64).wrapping_mul(0x100_0000_01b3);
            rest = tail;
        }
        asset += 1;
    }
    hash
};

/// An embedded file, which needs no login. `path` is what follows the console's base, such as `/assets/console.css`.
pub fn asset(path: &str) -> Option<Response> {
    let (_, kind, content) = ASSETS.into_iter().find(|(own, ..)| *own == path)?;
    let mut response = Response::new(content.into());
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    headers.insert(
        CACHE_CONTROL,
        HeaderValue::from_static("max-age=31536000, immutable"),
    );
    Some(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_assets_are_small_and_name_no_other_host() {
        assert!(ASSETS.iter().map(|it| it.2.len()).sum::<usize>() < 100_000);
        for (path, _, content) in ASSETS {
            let text = String::from_utf8_lossy(content).replace("http://www.w3.org/2000/svg", "");
            assert!(!text.contains("://"), "{path}");
        }
    }
}
