// SPDX-License-Identifier: Apache-2.0
//! jolokia-access.xml: the origins, hosts, commands and MBeans that requests may use, whatever the user's roles.

use std::net::{IpAddr, Ipv4Addr};

use super::{Variables, check, error, parse};
use crate::error::{ConfigError, Findings};
use crate::xml::Element;

/// The type of a Jolokia request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Command {
    /// Reads attributes.
    Read,
    /// Sets an attribute.
    Write,
    /// Calls an operation.
    Exec,
    /// Finds MBeans.
    Search,
    /// Describes MBeans.
    List,
    /// Describes the agent.
    Version,
    /// Subscribes to JMX notifications.
    Notification,
}

impl Command {
    const ALL: [Self; 7] = [
        Self::Read,
        Self::Write,
        Self::Exec,
        Self::Search,
        Self::List,
        Self::Version,
        Self::Notification,
    ];

    /// The command of that name, in any case.
    pub fn named(name: &str) -> Option<Self> {
        let mut all = Self::ALL.into_iter();
        all.find(|command| command.word().eq_ignore_ascii_case(name))
    }

    /// Its name.
    pub fn word(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Exec => "exec",
            Self::Search => "search",
            Self::List => "list",
            Self::Version => "version",
            Self::Notification => "notification",
        }
    }
}

/// The content of jolokia-access.xml. The default restricts nothing, and neither does a list that is `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Restrictions {
    /// `<cors>`.
    pub cors: Cors,
    /// `<remote>`. Host names are left out: Jolokia does not look up the names of clients, so they never match.
    pub hosts: Option<Vec<Subnet>>,
    /// `<commands>`.
    pub commands: Option<Vec<Command>>,
    /// `<http>`: `GET` or `POST`.
    pub methods: Option<Vec<String>>,
    /// `<allow>`: exceptions for the commands that are not listed.
    pub allow: Vec<MBeanRule>,
    /// `<deny>`: exceptions for the commands that are listed.
    pub deny: Vec<MBeanRule>,
    /// `<filter>`: patterns of the MBeans that `list` and `search` leave out.
    pub hidden: Vec<String>,
}

/// Which web pages may send requests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cors {
    /// Patterns in lower case, in which `*` stands for any text. Without any, every origin is allowed.
    pub origins: Vec<String>,
    /// The server refuses a request without an allowed origin, instead of leaving that to the browser.
    pub strict_checking: bool,
    /// A request from an `https` origin may arrive without TLS.
    pub ignore_scheme: bool,
}

/// Members of the MBeans with a name or pattern. In the members' names, `*` stands for any text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MBeanRule {
    /// The ObjectName.
    pub name: String,
    /// Attributes, for reading.
    pub read: Vec<String>,
    /// Attributes, for writing.
    pub write: Vec<String>,
    /// Operations, with or without a signature.
    pub exec: Vec<String>,
}

/// An IP address with a mask.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Subnet {
    address: IpAddr,
    mask: u128,
}

impl Subnet {
    /// Parses `ADDRESS`, `ADDRESS/BITS` or `ADDRESS/MASK`.
    fn parse(text: &str) -> Option<Self> {
        let text = text.trim_matches(['[', ']']);
        let (address, mask) = text.split_once('/').unzip();
        let address: IpAddr = address.unwrap_or(text).parse().ok()?;
        let width: u32 = if address.is_ipv4() { 32 } else { 128 };
        let mask = match mask.map(|mask| (mask, mask.parse::<Ipv4Addr>())) {
            None => u128::MAX,
            Some((_, Ok(mask))) if address.is_ipv4() => mask.to_bits().into(),
            Some((bits, _)) => {
                let free = width.checked_sub(bits.parse().ok()?)?;
                u128::MAX.checked_shl(free).unwrap_or(0)
            }
        };
        Some(Self { address, mask })
    }

    /// Whether the address is in the subnet.
    pub fn contains(&self, address: IpAddr) -> bool {
        let difference = match (self.address.to_canonical(), address.to_canonical()) {
            (IpAddr::V4(own), IpAddr::V4(other)) => u128::from(own.to_bits() ^ other.to_bits()),
            (IpAddr::V6(own), IpAddr::V6(other)) => own.to_bits() ^ other.to_bits(),
            _ => return false,
        };
        difference & self.mask == 0
    }
}

impl Restrictions {
    /// Parses the text of jolokia-access.xml.
    ///
    /// # Errors
    /// Malformed XML, unknown names and invalid values.
    pub fn parse(
        file: &str,
        text: &str,
        variables: Variables<'_>,
    ) -> Result<Self, Vec<ConfigError>> {
        parse((file, text), variables, "restrict", |root, findings| {
            let sections = [
                "cors", "remote", "commands", "http", "allow", "mbeans", "deny", "filter",
            ];
            check(root, &sections, &[], findings);
            let method = |text: &str| {
                Some(text.to_ascii_uppercase()).filter(|it| it == "GET" || it == "POST")
            };
            let hosts = values(root, ["remote", "host"], host, findings);
            let mut allow = rules(root, "allow", findings);
            allow.extend(rules(root, "mbeans", findings));
            let hidden = values(
                root,
                ["filter", "mbean"],
                |it| Some(it.to_owned()),
                findings,
            );
            Self {
                cors: cors(root, findings),
                hosts: hosts.map(|hosts| hosts.into_iter().flatten().collect()),
                commands: values(root, ["commands", "command"], Command::named, findings),
                methods: values(root, ["http", "method"], method, findings),
                allow,
                deny: rules(root, "deny", findings),
                hidden: hidden.unwrap_or_default(),
            }
        })
    }
}

/// `Some(None)` for a host name.
fn host(text: &str) -> Option<Option<Subnet>> {
    let subnet = Subnet::parse(text);
    (subnet.is_some() || !text.contains(['/', ':'])).then_some(subnet)
}

/// The values of the items in all sections of one name; `None` if there is no such section.
fn values<T>(
    root: &Element,
    [section, item]: [&str; 2],
    parse: impl Fn(&str) -> Option<T>,
    findings: &mut Findings,
) -> Option<Vec<T>> {
    root.child(section)?;
    let mut values = Vec::new();
    for section in root.all(section) {
        check(section, &[item], &[], findings);
        for element in section.all(item) {
            match parse(&element.text) {
                Some(value) => values.push(value),
                None => findings.error(error(element, format!("invalid {item} {}", element.text))),
            }
        }
    }
    Some(values)
}

fn cors(root: &Element, findings: &mut Findings) -> Cors {
    let mut cors = Cors::default();
    for section in root.all("cors") {
        let known = ["allow-origin", "strict-checking", "ignore-scheme"];
        check(section, &known, &[], findings);
        let origins = section.all("allow-origin");
        cors.origins
            .extend(origins.map(|it| it.text.to_lowercase()));
        cors.strict_checking |= section.child("strict-checking").is_some();
        cors.ignore_scheme |= section.child("ignore-scheme").is_some();
    }
    cors
}

fn rules(root: &Element, section: &str, findings: &mut Findings) -> Vec<MBeanRule> {
    let mut rules = Vec::new();
    for section in root.all(section) {
        check(section, &["mbean"], &[], findings);
        rules.extend(section.all("mbean").map(|mbean| rule(mbean, findings)));
    }
    rules
}

fn rule(mbean: &Element, findings: &mut Findings) -> MBeanRule {
    check(mbean, &["name", "attribute", "operation"], &[], findings);
    if mbean.all("name").count() != 1 {
        findings.error(error(mbean, "<mbean> needs exactly one <name>".to_owned()));
    }
    let text = |element: &Element| element.text.clone();
    let is_written = |element: &&Element| {
        let mode = element.attribute("mode");
        !mode.is_some_and(|mode| mode.value.eq_ignore_ascii_case("read"))
    };
    MBeanRule {
        name: mbean.child("name").map(text).unwrap_or_default(),
        read: mbean.all("attribute").map(text).collect(),
        write: mbean
            .all("attribute")
            .filter(is_written)
            .map(text)
            .collect(),
        exec: mbean.all("operation").map(text).collect(),
    }
}

#[cfg(test)]
mod tests {
    use hind_model::random::Random;

    use super::*;

    fn parsed(text: &str) -> Result<Restrictions, Vec<ConfigError>> {
        Restrictions::parse("jolokia-access.xml", text, &|_| None)
    }

    #[test]
    fn subnets_contain_their_addresses_only() {
        for (subnet, inside, outside) in [
            ("10.1.0.0/16", "10.1.255.3", "10.2.0.0"),
            ("10.1.0.0/255.255.0.0", "::ffff:10.1.0.9", "10.0.0.9"),
            ("127.0.0.1", "127.0.0.1", "127.0.0.2"),
            ("0.0.0.0/0", "192.0.2.1", "::1"),
            ("[2001:db8::/32]", "2001:db8::7", "2001:db9::"),
            ("::/0", "::1", "127.0.0.1"),
        ] {
            let subnet = Subnet::parse(subnet).expect("a subnet");
            let contains = |text: &str| subnet.contains(text.parse().expect("an address"));
            assert!(contains(inside) && !contains(outside), "{subnet:?}");
        }
    }

    #[test]
    fn a_list_of_host_names_admits_no_address() {
        let restrictions = parsed("<restrict><remote><host>example</host></remote></restrict>");
        assert_eq!(restrictions.expect("valid").hosts, Some(Vec::new()));
    }

    #[test]
    fn invalid_values_includes_and_external_entities_are_errors() {
        for text in [
            "<restrict><remote><host>10.0.0.0/33</host></remote></restrict>",
            "<restrict><commands><command>reed</command></commands></restrict>",
            "<restrict><http><method>put</method></http></restrict>",
            "<restrict><deny><mbean><operation>*</operation></mbean></deny></restrict>",
            "<restrict><denny/></restrict>",
            "<management-context/>",
            "<restrict><i:include xmlns:i='http://www.w3.org/2001/XInclude' href='other.xml'/></restrict>",
            "<!DOCTYPE restrict [<!ENTITY e SYSTEM 'other.xml'>]><restrict>&e;</restrict>",
        ] {
            assert!(parsed(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_mutated_file_gives_restrictions_or_a_reason() {
        let valid = "<restrict><remote><host>10.0.0.0/8</host><host>[::1]</host></remote><cors><strict-checking/></cors>\
            <deny><mbean><name>a:b=c</name><attribute mode='read'>X</attribute></mbean></deny></restrict>";
        let mut random = Random::new(1);
        for _ in 0..2000 {
            let mut bytes = valid.as_bytes().to_vec();
            let mut place = || random.number() as usize % valid.len();
            let (from, to) = (place(), place());
            bytes[to] = bytes[from];
            let text = String::from_utf8_lossy(&bytes);
            assert!(
                parsed(&text).err().is_none_or(|errors| !errors.is_empty()),
                "{text}"
            );
        }
    }
}
