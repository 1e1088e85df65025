// SPDX-License-Identifier: Apache-2.0
//! `jaasConfigs`: security domains, as `login.config` has them.

use std::sync::Arc;

use crate::error::{ConfigError, Findings, Position};
use crate::security::login_config::ControlFlag;
use crate::security::login_grammar::{self, WrittenModule, WrittenOption, WrittenRealm};

use super::source::BrokerProperties;
use super::{Line, PREFIX, lines};

/// A domain as far as it has been read.
struct Domain {
    name: String,
    modules: Vec<(String, WrittenModule)>,
    position: Position,
}

/// The domains that `all` define, in their order, each with the file where it begins.
pub(crate) fn domains(
    all: &[BrokerProperties],
    variables: &dyn Fn(&str) -> Option<String>,
) -> Result<Vec<(Arc<str>, WrittenRealm)>, Vec<ConfigError>> {
    let mut findings = Findings::default();
    let mut domains: Vec<Domain> = Vec::new();
    for properties in all {
        for line in lines(properties, PREFIX, variables, &mut findings) {
            if !line.key.starts_with("jaasConfigs.") {
                continue;
            }
            if let Err(error) = take(&mut domains, &line) {
                findings.error(error);
            }
        }
    }
    for domain in &domains {
        let nameless = domain.modules.iter().find(|(_, it)| it.class.is_empty());
        if domain.modules.is_empty() || nameless.is_some() {
            let name = nameless.map_or("", |(name, _)| name.as_str());
            let problem = format!(
                "module {name:?} of domain {} has no loginModuleClass",
                domain.name
            );
            findings.error(ConfigError::new(&domain.position, "jaasConfigs", problem));
        }
    }
    if !findings.errors.is_empty() {
        return Err(findings.errors);
    }
    let written = domains.into_iter().map(|domain| {
        let realm = WrittenRealm {
            name: domain.name,
            modules: domain.modules.into_iter().map(|(_, it)| it).collect(),
        };
        (domain.position.file, realm)
    });
    Ok(written.collect())
}

fn take(domains: &mut Vec<Domain>, line: &Line) -> Result<(), ConfigError> {
    let wrong = |problem: String| {
        let problem = format!("{}: {problem}", line.key);
        ConfigError::new(&line.position, "jaasConfigs", problem)
    };
    let parts = line
        .parts()
        .map_err(|fault| wrong(fault.problem).expected(fault.expected))?;
    let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
    match parts[..] {
        [_, domain] if line.removes => domains.retain(|it| it.name != domain),
        [_, _, "name"] | [_, _, "modules", _, "name"] => {}
        [_, domain, "modules", module, ref rest @ ..] => {
            let module = module_of(domains, domain, module, &line.position);
            match *rest {
                ["loginModuleClass"] => {
                    line.value.clone_into(&mut module.class);
                    (module.line, module.column) = (line.position.line, line.position.column);
                }
                ["controlFlag"] => {
                    module.flag = login_grammar::control_flag(&line.value).map_err(wrong)?;
                }
                ["params", name] => {
                    module.options.retain(|option| option.name != name);
                    module.options.push(WrittenOption {
                        name: name.to_owned(),
                        value: line.value.clone(),
                        line: line.position.line,
                        column: line.position.column,
                    });
                }
                _ => {
                    let expected = "loginModuleClass, controlFlag or params.NAME";
                    return Err(
                        wrong("unknown property of a login module".to_owned()).expected(expected)
                    );
                }
            }
        }
        _ => {
            let expected = "jaasConfigs.DOMAIN.modules.MODULE.…";
            return Err(
                wrong("unknown property of a security domain".to_owned()).expected(expected)
            );
        }
    }
    Ok(())
}

/// The module of that name in that domain; both are begun if they are not there.
fn module_of<'a>(
    domains: &'a mut Vec<Domain>,
    domain: &str,
    module: &str,
    position: &Position,
) -> &'a mut WrittenModule {
    let index = domains.iter().position(|it| it.name == domain);
    let index = index.unwrap_or_else(|| {
        domains.push(Domain {
            name: domain.to_owned(),
            modules: Vec::new(),
            position: position.clone(),
        });
        domains.len() - 1
    });
    let modules = &mut domains[index].modules;
    let index = modules.iter().position(|(name, _)| name == module);
    let index = index.unwrap_or_else(|| {
        let begun = WrittenModule {
            class: String::new(),
            flag: ControlFlag::Required,
            options: Vec::new(),
            line: position.line,
            column: position.column,
        };
        modules.push((module.to_owned(), begun));
        modules.len() - 1
    });
    &mut modules[index].1
}
