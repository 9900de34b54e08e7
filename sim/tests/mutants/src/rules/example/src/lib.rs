//! A program for the tests of `sim mutants`. Each of its mutants changes what it prints.

macro_rules! reachable {
    ($name:literal) => {};
}

mod metrics;
#[cfg(test)]
mod tests {
    fn is_small(number: u32) -> bool {
        reachable!("in a test");
        number < 2
    }
}

struct Disk;

impl Disk {
    async fn sync_dir(&self) -> Result<(), ()> {
        Ok(print!("directory "))
    }

    async fn sync_many(&self, files: &[u32]) -> Vec<Result<(), ()>> {
        files.iter().map(|file| Ok(print!("file{file} "))).collect()
    }
}

async fn store(disk: Disk) -> Result<usize, ()> {
    disk.sync_dir().await?;
    Ok(disk.sync_many(&[1, 2]).await.len())
}

fn advance(mut offset: u32) -> u32 {
    if offset > 8 || offset == 0 {
        reachable!("out of range");
        return 0;
    }
    if let Some(half) = offset.checked_div(2)
        && half.min(3) >= offset / 2
    {
        offset += offset.max(2).min(5);
    }
    offset
}

fn observe(offset: u32, counters: &mut Vec<u32>) -> bool {
    let is_valid = offset < 100;
    assert!(is_valid && offset < 200);
    if offset > 3 {
        counters.push(offset.min(4));
    }
    offset != 1
}

type Digest = bool;

fn summarize(offset: u32) -> Digest {
    offset > 0
}

const fn is_large(number: u32) -> bool {
    number > 5
}

fn main() {
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    print!("{:?}", std::pin::pin!(store(Disk)).poll(&mut context));
    for offset in 0..10 {
        print!(" {}", advance(offset));
    }
    print!(" {}", observe(1, &mut Vec::new()));
}
