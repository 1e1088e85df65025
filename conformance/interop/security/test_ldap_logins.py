# SPDX-License-Identifier: Apache-2.0
"""Users and roles from a real directory: OpenLDAP's slapd, asked by login.config as Artemis's manual writes it."""


import pytest

from security.ldap import LOGIN, Directory, is_let_in, may, with_permissions
from support.broker import changes, core_settings

pytestmark = pytest.mark.needs("slapd", "slapadd")



@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    with Directory(tmp_path_factory.mktemp("ldap")) as directory:
        yield directory


@pytest.fixture(scope="module")
def broker(directory, share_broker):
    # Without the cache of logins, each one asks the directory.
    broker = share_broker(anonymous=False, configure=changes(with_permissions, core_settings(security_invalidation_interval=0)))
    broker.stop()
    (broker.instance / "etc" / "login.config").write_text(LOGIN.format(port=directory.port), encoding="utf-8")
    broker.start()
    return broker


def test_passwords(broker):
    """Users log in with the directory's passwords, and with nothing else."""
    assert is_let_in(broker, "ann", "of-ann")
    for login, passcode in (("ann", "of-joe"), ("ann", ""), ("ann", None), ("nobody", "of-ann"), ("*", "of-ann"), ("ann)(uid=*", "of-ann"),
                            ("", "of-ann")):
        assert not is_let_in(broker, login, passcode), (login, passcode)


def test_roles(broker):
    """Roles: of the entry, of groups, and of the groups that those are in."""
    assert may(broker, "sales.a", "ann", "of-ann") and may(broker, "staff.a", "ann", "of-ann")
    assert not may(broker, "visitors.a", "ann", "of-ann")
    joe = ("joe (east)*", "of-joe")
    assert may(broker, "visitors.a", *joe) and not may(broker, "sales.a", *joe)


def test_down(broker, directory):
    """A directory that is down lets nobody in, and everybody again when it is back."""
    directory.stop()
    try:
        assert not is_let_in(broker, "ann", "of-ann")
        said = broker.log_text()
        assert "Cannot query the LDAP server" in said and "as cn=broker,dc=example,dc=org" in said and "secret" not in said
    finally:
        directory.start()
    assert is_let_in(broker, "ann", "of-ann")
