# SPDX-License-Identifier: Apache-2.0
"""Applications of Spring Boot and Quarkus."""
