//! A network that closes files when a connection finds no descriptor. The error is still returned:
//! those who accept and connect try again anyway.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use milena_runtime::{BoxFuture, Connection, Listener, Network, io};

use crate::shortage::Shortage;

pub(crate) struct WatchedNetwork {
    pub(crate) real: Arc<dyn Network>,
    pub(crate) shortage: Arc<Shortage>,
}

struct WatchedListener {
    real: Box<dyn Listener>,
    shortage: Arc<Shortage>,
}

impl Network for WatchedNetwork {
    fn listen<'a>(
        &'a self,
        host: &'a str,
        port: u16,
    ) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let listening = self.real.listen(host, port).await;
            let real = listening.map_err(|error| self.shortage.handle(error))?;
            let shortage = self.shortage.clone();
            Ok(Box::new(WatchedListener { real, shortage }) as Box<dyn Listener>)
        })
    }

    fn connect<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Connection>> {
        Box::pin(async move {
            let connected = self.real.connect(host, port).await;
            connected.map_err(|error| self.shortage.handle(error))
        })
    }

    fn host_name(&self) -> BoxFuture<'_, io::Result<String>> {
        self.real.host_name()
    }

    fn resolve<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        self.real.resolve(host)
    }
}

impl Listener for WatchedListener {
    fn local_addr(&self) -> SocketAddr {
        self.real.local_addr()
    }

    fn accept<'a>(&'a mut self) -> BoxFuture<'a, io::Result<Connection>> {
        Box::pin(async move {
            let accepted = self.real.accept().await;
            accepted.map_err(|error| self.shortage.handle(error))
        })
    }
}
