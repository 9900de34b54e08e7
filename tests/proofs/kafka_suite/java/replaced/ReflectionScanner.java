package org.apache.kafka.connect.runtime.isolation;

/**
 * In place of Connect's, which reads every class of every jar at each start of a worker. The
 * manifests name the same plug-ins.
 */
public class ReflectionScanner extends ServiceLoaderScanner {}
