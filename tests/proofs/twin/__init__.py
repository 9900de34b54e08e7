"""Plays drawn histories of raw requests on Apache Kafka and on Milena, and compares the answers."""
