# SPDX-License-Identifier: Apache-2.0
# A replicated pair with a witness. Set HIND_VERSION, ARTEMIS_PASSWORD and CLUSTER_PASSWORD, then run `docker compose up`.
name: hind

x-service: &service
  image: hind:${HIND_VERSION:?set HIND_VERSION to the tag of the image}
  read_only: true
  cap_drop: [ALL]
  restart: unless-stopped
  stop_grace_period: 1m

x-environment: &environment
  ARTEMIS_PASSWORD: ${ARTEMIS_PASSWORD:?set ARTEMIS_PASSWORD for the user artemis}
  CLUSTER_PASSWORD: ${CLUSTER_PASSWORD:?set CLUSTER_PASSWORD to a secret of the pair}

services:
  primary:
    <<: *service
    environment: {<<: *environment, PAIR_ROLE: primary, PAIR_PEER: backup}
    ports: ["127.0.0.1:61616:61616", "127.0.0.1:8161:8161"]
    volumes: ["primary:/var/lib/artemis-instance", "./pair:/var/lib/artemis-instance/etc-override:ro"]
  backup:
    <<: *service
    environment: {<<: *environment, PAIR_ROLE: backup, PAIR_PEER: primary}
    ports: ["127.0.0.1:61617:61616", "127.0.0.1:8162:8161"]
    volumes: ["backup:/var/lib/artemis-instance", "./pair:/var/lib/artemis-instance/etc-override:ro"]
  witness:
    <<: *service
    command: [witness, "--listen=0.0.0.0:7000", --data=data, --cluster-user=pair, "--cluster-password=${CLUSTER_PASSWORD:?}"]
    volumes: ["witness:/var/lib/artemis-instance"]

volumes: {primary: {}, backup: {}, witness: {}}
