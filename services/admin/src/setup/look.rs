//! What the world sees of a domain: questions to the DNS, and a connection to another mail server. All
//! at once, each within the patience of the user.

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};

use futures::future::{join_all, select_ok};
use postino_config::Duration;
use postino_net::is_public;
use postino_routing::dns::{Dns as _, Resolver};
use postino_routing::records::Answer;
use postino_routing::setup::Plan;
use postino_routing::transport::NextHop;
use postino_routing::zone::{Kind, reverse_name};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::Site;
use super::finding::Finding;
use super::{judge, way_out};
use crate::output::harmless;
use crate::setup::SetupArgs;

/// Where mail servers take mail (RFC 5321 section 4.5.4.2).
const SMTP: u16 = 25;
/// Octets of a greeting that are read (RFC 5321 section 4.5.3.1.5).
const GREETING: u64 = 512;

/// Fills in the addresses that no flag gives: from DNS, or else this machine's.
pub(super) async fn locate(resolver: &Resolver, plan: &mut Plan) {
    let is_direct = plan.sending_hosts().contains(plan.site.outgoing.as_str());
    let site = &mut plan.site;
    if site.addresses.is_empty() {
        site.addresses = public_addresses(resolver, &site.hostname).await;
    }
    if site.addresses.is_empty() {
        site.addresses.extend(own_address());
    }
    if is_direct {
        site.sources = addresses_of(resolver, site, &site.outgoing).await;
    }
}

async fn addresses_of(resolver: &Resolver, site: &Site, host: &str) -> Vec<IpAddr> {
    match host == site.hostname && !site.addresses.is_empty() {
        true => site.addresses.clone(),
        false => public_addresses(resolver, host).await,
    }
}

/// Checks the address of each public name, and the PTR record of each sending address.
pub(super) async fn hosts(resolver: &Resolver, plan: &Plan) -> Vec<Finding> {
    let pooled = join_all(plan.pool_addresses().map(|(address, host)| async move {
        judge::forward(host, address, &resolver.addresses(host).await.answer)
    }));
    let addresses = join_all(plan.hosts().into_iter().map(|host| async move {
        judge::address(&plan.site, host, &resolver.addresses(host).await.answer)
    }));
    let pointers = async {
        let mut sources = Vec::from_iter(plan.pool_addresses());
        for host in plan.sending_hosts() {
            let found = addresses_of(resolver, &plan.site, host).await;
            sources.extend(found.into_iter().map(|address| (address, host)));
        }
        let pointers = sources.into_iter().map(|(address, host)| async move {
            let answer = resolver.look_up(&reverse_name(address), Kind::Ptr).await;
            judge::reverse(host, address, &answer)
        });
        join_all(pointers).await
    };
    let (addresses, pooled, pointers) = tokio::join!(addresses, pooled, pointers);
    [addresses, pooled, pointers].concat()
}

/// Where a host is. What only its own network reaches is no address for the world, though /etc/hosts may
/// well name one.
async fn public_addresses(resolver: &Resolver, host: &str) -> Vec<IpAddr> {
    let mut found = resolver.addresses(host).await.answer.records().to_vec();
    found.retain(|address| is_public(*address));
    found
}

/// The address from which this machine talks to others, if they can answer to it.
fn own_address() -> Option<IpAddr> {
    // Nothing is sent: connecting a UDP socket only chooses the way.
    let socket = UdpSocket::bind(("0.0.0.0", 0)).ok()?;
    socket.connect(("192.0.2.1", 9)).ok()?;
    let address = socket.local_addr().ok()?.ip();
    is_public(address).then_some(address)
}

/// Every check, in the order to read them.
pub(super) async fn findings(
    resolver: &Resolver,
    plan: &Plan,
    arguments: &SetupArgs,
) -> Vec<Finding> {
    let (site, patience, admin) = (&plan.site, arguments.patience, super::system(arguments));
    let from_here = greeting(resolver, &arguments.reach, patience);
    let (servers, mail, addresses, incoming, own, outgoing) = tokio::join!(
        name_servers(resolver, &site.domain),
        resolver.look_up(&site.domain, Kind::Mx),
        hosts(resolver, plan),
        first_greeting(site.addresses.clone(), SMTP, patience),
        own_greeting(arguments),
        way_out::for_setup(admin.as_ref(), &site.domain, &arguments.reach, from_here)
    );
    let mut findings = vec![servers];
    findings.extend(plan.receives.then(|| judge::mail(site, &mail)));
    findings.extend(addresses);
    findings.extend(plan.receives.then(|| judge::incoming(site, &incoming)));
    if let Some(greeting) = own.or(incoming.ok()) {
        findings.push(judge::name_of_server(site, &plan.other_mx, &greeting));
    }
    findings.extend(outgoing);
    findings
}

async fn name_servers(resolver: &Resolver, domain: &str) -> Finding {
    // The domain and those above it, but for the topmost: everybody's.
    let above = std::iter::successors(Some(domain), |name| Some(name.split_once('.')?.1));
    let above = above.filter(|name| name.contains('.') || *name == domain);
    let answers = above.map(|name| async move {
        let answer = resolver.look_up(name, Kind::Ns).await;
        (name.to_owned(), answer)
    });
    judge::name_servers(domain, &join_all(answers).await)
}

/// The greeting of another mail server, from whichever of its addresses is the first to say one.
async fn greeting(
    resolver: &Resolver,
    server: &NextHop,
    patience: Duration,
) -> Result<String, String> {
    let addresses = match server.address() {
        Some(address) => vec![address],
        None => match resolver.addresses(&server.host).await.answer {
            Answer::Found(found) => found,
            Answer::NoRecords | Answer::NoName => return Err("it has no address".to_owned()),
            Answer::Failed(why) => return Err(format!("its address is not known: {why}")),
        },
    };
    first_greeting(addresses, server.port, patience).await
}

/// The first greeting that comes from any of these addresses.
async fn first_greeting(
    addresses: Vec<IpAddr>,
    port: u16,
    patience: Duration,
) -> Result<String, String> {
    if addresses.is_empty() {
        return Err("its address is not known".to_owned());
    }
    let tries = addresses.into_iter().map(|address| {
        let address = SocketAddr::new(address, port);
        Box::pin(greeting_at(address, patience))
    });
    select_ok(tries).await.map(|(greeting, _)| greeting)
}

/// What the system that the command means says itself, if it takes mail on this machine.
async fn own_greeting(arguments: &SetupArgs) -> Option<String> {
    let address = arguments.target.smtp()?;
    greeting_at(address, arguments.patience).await.ok()
}

async fn greeting_at(address: SocketAddr, patience: Duration) -> Result<String, String> {
    let talk = async {
        let mut stream = BufReader::new(TcpStream::connect(address).await?);
        let mut line = String::new();
        (&mut stream).take(GREETING).read_line(&mut line).await?;
        stream.write_all(b"QUIT\r\n").await?;
        io::Result::Ok(harmless(line.trim_end()))
    };
    match timeout(patience.get(), talk).await {
        Ok(Ok(line)) if line.starts_with("220") => Ok(line),
        Ok(Ok(line)) => Err(format!("{address} says {line:?}")),
        Ok(Err(error)) => Err(format!("{address}: {error}")),
        Err(_) => Err(format!("{address} does not answer within {patience}")),
    }
}
