//! HTTP/1.1 on the streams of the runtime.
