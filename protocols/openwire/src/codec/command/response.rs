// SPDX-License-Identifier: Apache-2.0
//! Responses to commands.

use super::{Header, Object};
use crate::codec::structure::structures;
use crate::codec::throwable::Throwable;

structures! {
    /// Reports success.
    Response = 30 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The id of the command that is answered.
        correlation_id: i32,
    }

    /// Reports failure.
    ExceptionResponse = 31 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The id of the command that is answered.
        correlation_id: i32,
        /// What the client throws.
        exception: Option<Throwable>,
    }

    /// Returns a structure.
    DataResponse = 32 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The id of the command that is answered.
        correlation_id: i32,
        /// The result.
        data: Option<Object> as nested,
    }

    /// Returns structures, such as the prepared XA branches.
    DataArrayResponse = 33 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The id of the command that is answered.
        correlation_id: i32,
        /// The result.
        data: Option<Box<[Object]>>,
    }

    /// Returns a number, such as the vote of an XA branch.
    IntegerResponse = 34 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The id of the command that is answered.
        correlation_id: i32,
        /// The result.
        result: i32,
    }
}
