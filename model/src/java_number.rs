// SPDX-License-Identifier: Apache-2.0
//! Prints a floating-point number as Java's `Double.toString` and `Float.toString` do.

use std::fmt::{Debug, UpperExp};

/// The text has at least one decimal, and an exponent outside of 0.001 to 10^7.
pub fn java_number<T: Copy + Into<f64> + Debug + UpperExp>(number: T) -> String {
    let value: f64 = number.into();
    if value.is_infinite() {
        return if value > 0.0 { "Infinity" } else { "-Infinity" }.into();
    }
    if value.is_nan() || value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
        return format!("{number:?}");
    }
    let shortest = format!("{number:E}");
    match shortest.contains('.') {
        true => shortest,
        // Java prints the closest two digits. Among the smallest numbers, the second is not 0.
        false => format!("{number:.1E}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_texts_are_those_of_java_25() {
        for text in [
            "2.0",
            "-0.0",
            "2.5",
            "0.001",
            "9999999.0",
            "1.0E7",
            "1.25E-4",
            "1.0E23",
            "4.9E-324",
            "9.9E-324",
            "2.0E-323",
            "NaN",
            "-Infinity",
        ] {
            assert_eq!(java_number(text.parse::<f64>().expect("a number")), text);
        }
        for text in ["0.1", "1.4E-45", "2.8E-45"] {
            assert_eq!(java_number(text.parse::<f32>().expect("a number")), text);
        }
    }
}
