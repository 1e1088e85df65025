# SPDX-License-Identifier: Apache-2.0
"""Arguments of the MQTT scripts."""

from support.broker import Broker, arguments
from support.mosquitto import Mosquitto


def mqtt_arguments(description):
    """The arguments every MQTT suite has."""
    parser = arguments(description)
    parser.add_argument("--mosquitto", help="tries the suite itself against this Mosquitto")
    parser.add_argument("--only", default="", help="what has this in its name or title")
    return parser


def mqtt_broker(options, configure=None):
    """The broker that the arguments ask for."""
    return Mosquitto(options.mosquitto) if options.mosquitto else Broker(options.hind, configure=configure)
