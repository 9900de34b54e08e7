//! Configurations that are refused.

use crate::harness::{config, plugin};

#[test]
fn a_wrong_value_is_refused_under_its_key() {
    let by_time = "partitioner.class=*TimeBasedPartitioner partition.duration.ms=1";
    let cases = [
        "store.url=file:///tmp",
        "store.url=http://name:secret@127.0.0.1:1",
        "s3.bucket.name=lake/../other",
        "s3.region=a/b",
        "aws.secret.access.key=",
        "s3.credentials.provider.class=com.example.Provider",
        "s3.sse.kms.key.id=key",
        "s3.sse.customer.key=secret",
        "store.kafka.keys=true",
        "topics.dir=a/../b",
        "file.delim=",
        "timezone=Mars/Olympus",
        "format.class=com.example.Format",
        "format.class=*avro.AvroFormat s3.compression.type=gzip",
        "partitioner.class=com.example.Partitioner",
        "partitioner.class=*FieldPartitioner partition.field.name=",
        "partitioner.class=*TimeBasedPartitioner partition.duration.ms=0",
        "partitioner.class=*DailyPartitioner timestamp.extractor=Sundial",
        &format!("{by_time} path.format=year=YYYY"),
        &format!("{by_time} path.format=../YYYY"),
        &format!("{by_time} path.format=MMMM locale=de"),
    ];

    assert_eq!((plugin().check)(&config("")), []);
    for case in cases {
        let last_word = case.rsplit(' ').next().unwrap();
        let (key, _) = last_word.split_once('=').unwrap();

        let problems = (plugin().check)(&config(case));
        let keys: Vec<&str> = problems
            .iter()
            .map(|problem| problem.key.as_str())
            .collect();
        assert_eq!(keys, [key], "{case}");
        assert!(!problems[0].message.contains("secret@"), "{case}");
    }
}
