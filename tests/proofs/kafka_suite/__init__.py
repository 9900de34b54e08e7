"""Runs the unchanged integration tests of Apache Kafka on Milena. README.md explains how."""
