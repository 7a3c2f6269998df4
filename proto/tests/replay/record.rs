// `record.sh` appends this to a release's random command test, so it uses that release's paths.

#[derive(Default)]
struct Recording {
    model: Model,
    log: Vec<u8>,
    clock: i64,
}

impl Recording {
    fn new_shard(&mut self) {
        self.model = Model::default();
        self.log.extend([0; 12]);
        #[cfg(not(format = "1"))]
        self.apply(Command::ActivateFormat(
            waggle_memory::format::FormatRange::SUPPORTED.highest,
        ));
    }

    fn apply(&mut self, command: Command) -> Outcome {
        self.clock += 10;
        let bytes = waggle_proto::log::encode_entry(&Entry {
            stamp: Stamp {
                wall: Millis(10_000 + self.clock),
                logical: 0,
            },
            principal: Principal("key:a".to_owned()),
            request: Some(Request {
                id: RequestId(format!("r{}", self.clock)),
                arguments: 7,
            }),
            command,
        });
        // A leader proposes nothing that a replica could not decode.
        let Ok(entry) = waggle_proto::log::decode_entry(&bytes) else {
            return Outcome::Done;
        };
        let outcome = apply(&mut self.model, &entry).outcome;
        self.log.extend((bytes.len() as u32).to_le_bytes());
        self.log.extend(bytes);
        self.log.extend(digest(&self.model).to_le_bytes());
        outcome
    }

    /// A curator replaces `old` by `new`, and the source of `new` is then removed. Returns whether `old` is current again.
    #[cfg(format = "3")]
    fn remove_curated(&mut self, old: &str, new: &str, erases: bool) -> bool {
        use waggle_memory::{clear, curation, erasure, id, kind};
        self.new_shard();
        let mut world = World::default();
        let [old, mut new] = [(0, old, "observed"), (1, new, "curated")].map(|(session, text, tag)| {
            let say = Step::Say {
                project: 0,
                session,
                texts: vec![(1 + 3 * session, 0)],
            };
            let Some(Command::Remember(mut write)) = world.command(&say) else {
                unreachable!()
            };
            let memory = &mut write.memories[0];
            (memory.content, memory.tags) = (text.to_owned(), vec![tag.to_owned()]);
            memory.statement.claims.clear();
            memory.evidence.observed_at = Some(Millis(1_000));
            memory.default_valid_from = Some(Millis(1_000));
            write
        });
        let (target, source, turn) = (old.memories[0].id, new.memories[0].id, new.turns[0].id);
        let mut remember = *new.clone();
        remember.turns.clear();
        new.memories.clear();
        self.apply(Command::Remember(old));
        self.apply(Command::Remember(new));
        let (id, relationship) = (id::LinkId::from_bytes(world.bytes()), kind::Relationship::Updates);
        self.apply(Command::Curate(Box::new(curation::Curate {
            remember,
            turns: vec![turn],
            progress: Some((0, 1)),
            links: vec![curation::CuratedLink {
                id,
                source,
                target,
                relationship,
            }],
            retired: Vec::new(),
        })));
        let is_open = |model: &Model| {
            TenantRows::new(model, &tenant())
                .memory(target)
                .unwrap()
                .valid_to
                .is_none()
        };
        assert!(!is_open(&self.model));
        self.apply(if erases {
            let step = erasure::Step::Remove(vec![erasure::Target::Turn(turn)]);
            Command::Erasure(Box::new(erasure::Erasure { tenant: tenant(), step }))
        } else {
            let target = clear::ClearTarget::Session {
                project: None,
                session: "s1".to_owned(),
            };
            Command::Clear(clear::Clear {
                tenant: tenant(),
                target,
                from: None,
                rows_max: 1_000,
            })
        });
        is_open(&self.model)
    }
}

#[test]
fn record_log() {
    use proptest::strategy::ValueTree as _;
    let (mut recording, mut runner) = (Recording::default(), proptest::test_runner::TestRunner::deterministic());
    for _ in 0..10 {
        recording.new_shard();
        let mut world = World::default();
        for _ in 0..50 {
            known_links(&recording.model, &mut world);
            let tenant = tenant();
            let rows = TenantRows::new(&recording.model, &tenant);
            world.records = Export::new(rows, ExportScope::default(), ExportKinds::ALL).collect();
            let Some(command) = world.command(&step().new_tree(&mut runner).unwrap().current()) else {
                continue;
            };
            if let (Outcome::Cleared(cleared), Command::Clear(clear)) = (recording.apply(command.clone()), command) {
                world.clearing = cleared.next.map(|point| (clear.target, point));
            }
        }
    }
    #[cfg(format = "3")]
    {
        let rows = include_str!("../../../node/memory/tests/rows/pairs.txt")
            .lines()
            .step_by(5);
        let pairs = rows
            .map(|row| row.split(" | ").collect::<Vec<_>>())
            .filter(|cells| cells.len() > 3);
        let reopened: Vec<bool> = (0..)
            .zip(pairs)
            .map(|(n, cells)| recording.remove_curated(cells[1], cells[2], n % 3 == 0))
            .collect();
        assert!(reopened.contains(&true) && reopened.contains(&false));
    }
    std::fs::write(std::env::var("LOG").unwrap(), recording.log).unwrap();
}
