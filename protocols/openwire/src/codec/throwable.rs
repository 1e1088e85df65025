// SPDX-License-Identifier: Apache-2.0
//! Java exceptions, as names and text. No class is ever loaded or instantiated.

use std::sync::Arc;

use super::malformed::Malformed;
use super::reader::Reader;
use super::structure::Field;
use super::writer::Writer;

/// The longest chain of an exception and its causes.
const CHAIN_MAX: usize = 64;

/// An exception. The stack trace and the cause are on the wire only if stack traces were negotiated.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Throwable {
    /// The Java class, for example `javax.jms.JMSSecurityException`. A client calls its constructor with the message.
    pub class: Option<Arc<str>>,
    /// The message.
    pub message: Option<Arc<str>>,
    /// The stack trace, innermost call first.
    pub stack_trace: Vec<StackTraceElement>,
    /// The exception that caused this one.
    pub cause: Option<Box<Throwable>>,
}

/// One call of a stack trace.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct StackTraceElement {
    /// The class.
    pub class: Option<Arc<str>>,
    /// The method.
    pub method: Option<Arc<str>>,
    /// The source file.
    pub file: Option<Arc<str>>,
    /// The line; negative if unknown.
    pub line: i32,
}

impl Throwable {
    /// An exception without a stack trace or a cause.
    pub fn new(class: &str, message: &str) -> Self {
        Self {
            class: Some(class.into()),
            message: Some(message.into()),
            ..Self::default()
        }
    }
}

fn read_chain(reader: &mut Reader<'_>, depth: usize) -> Result<Option<Throwable>, Malformed> {
    if !reader.flag()? {
        return Ok(None);
    }
    if depth == CHAIN_MAX {
        return Err(Malformed::TooDeep(CHAIN_MAX));
    }
    let mut throwable = Throwable {
        class: reader.string()?,
        message: reader.string()?,
        ..Throwable::default()
    };
    if reader.has_stack_traces() {
        for _ in 0..reader.element_count()? {
            throwable.stack_trace.push(StackTraceElement {
                class: reader.string()?,
                method: reader.string()?,
                file: reader.string()?,
                line: i32::read(reader)?,
            });
        }
        throwable.cause = read_chain(reader, depth + 1)?.map(Box::new);
    }
    Ok(Some(throwable))
}

impl Field for Option<Throwable> {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        read_chain(reader, 0)
    }

    fn write(&self, writer: &mut Writer<'_>) {
        let mut next = self.as_ref();
        writer.flag(next.is_some());
        while let Some(throwable) = next {
            throwable.class.write(writer);
            throwable.message.write(writer);
            if !writer.has_stack_traces() {
                return;
            }
            for element in writer.counted(&throwable.stack_trace) {
                element.class.write(writer);
                element.method.write(writer);
                element.file.write(writer);
                element.line.write(writer);
            }
            next = throwable.cause.as_deref();
            writer.flag(next.is_some());
        }
    }
}
