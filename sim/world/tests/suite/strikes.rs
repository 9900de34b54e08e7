//! The world records what faults have done, and not what they might have done.

use std::time::Duration;

use milena_runtime::{Open, Runtime};
use milena_world::{DiskEffect, DiskFault, DiskHarm, DiskOp, Effect, Loss, World, run};

const LIMIT: Duration = Duration::from_secs(60);

fn effects(world: &World) -> Vec<Effect> {
    let strikes = world.strikes_after(0).into_iter();
    strikes.map(|strike| strike.effect).collect()
}

fn of_disk(harm: DiskHarm) -> Effect {
    Effect::Disk("d".to_owned(), harm)
}

/// Writes the files `synced` and `unsynced`. Returns whether the sync has succeeded.
async fn write(runtime: Runtime) -> bool {
    let disk = runtime.storage.mount("d").await.unwrap();
    let mut files = Vec::new();
    for name in ["synced", "unsynced"] {
        let file = disk.open(name, Open::New).await.unwrap();
        file.write_at(0, &[vec![1; 10].into()]).await.unwrap();
        files.push(file);
    }

    disk.sync_dir("").await.unwrap();
    disk.sync(&files[0]).await.is_ok()
}

#[test]
fn a_fault_strikes_only_when_it_meets_its_operation() {
    let result = run(0, LIMIT, |world| async move {
        let node = world.node("a");
        node.boot_idle();
        for op in [DiskOp::Read, DiskOp::Sync] {
            node.disk("d").inject(DiskFault::once(op, DiskEffect::Eio));
        }
        assert_eq!(effects(&world), []);

        assert_eq!(node.run(write).await, Some(false));
        let dropped = DiskHarm::DroppedWrites("synced".to_owned());
        assert_eq!(effects(&world), [DiskHarm::Failed, dropped].map(of_disk));

        let strike = &world.strikes_after(1)[0];
        assert_eq!((strike.machine.as_str(), strike.process), ("a", 1));
        assert!(Duration::ZERO < strike.at && strike.at <= world.now());
    });
    result.expect();
}

#[test]
fn a_power_loss_names_the_files_that_it_has_changed() {
    let after = |loss| {
        let result = run(0, LIMIT, move |world| async move {
            let node = world.node("a");
            node.boot_idle();
            node.disk("d").set_loss(Some(loss));
            assert_eq!(node.run(write).await, Some(true));
            node.power_loss();
            effects(&world)
        });
        result.expect()
    };

    let lost = of_disk(DiskHarm::LostUnsynced("unsynced".to_owned()));
    assert_eq!(after(Loss::All), [Effect::Crashed, lost]);
    assert_eq!(after(Loss::Nothing), [Effect::Crashed]);
}
