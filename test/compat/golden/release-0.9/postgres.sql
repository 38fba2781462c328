SELECT pg_catalog.set_config('search_path', '', false);
CREATE SCHEMA supervisorring;
CREATE FUNCTION supervisorring.announce(bytea, bigint) RETURNS void
    LANGUAGE plpgsql
    AS $_$
    begin
      insert into changes values ($1, $2) on conflict do nothing;
      perform pg_notify(current_schema(), encode($1, 'hex'));
    end $_$;
CREATE FUNCTION supervisorring.fail(text) RETURNS void
    LANGUAGE plpgsql
    AS $_$
    begin
      raise '%', $1;
    end $_$;
CREATE FUNCTION supervisorring.forget_checksum() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
    begin
      if tg_table_name = 'states' then
        update states set checksum = null where key = new.key and part = new.part;
      else
        update epochs set checksum = null where key = new.key;
      end if;
      return null;
    end $$;
CREATE FUNCTION supervisorring.next_receipt(bigint, bigint, bytea) RETURNS text
    LANGUAGE plpgsql
    AS $_$
    begin
      update receipts set lap = ($2 + 1) / 64, serial = $2 + 1, at = now()
      where member = $1 and lap = $2 / 64 and serial = $2;
      if not found or timestamptz_send(pg_postmaster_start_time()) <> $3 then
        raise 'the server has been restarted, replaced or restored';
      end if;
      return set_config('lock_timeout', '3s', true);
    end $_$;
CREATE FUNCTION supervisorring.record_change() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
    begin
      insert into changes values (coalesce(new.key, old.key), 0) on conflict do nothing;
      return null;
    end $$;
CREATE FUNCTION supervisorring.save_states(bigint, bytea[], bytea[], bytea[], bytea[]) RETURNS SETOF bigint
    LANGUAGE plpgsql
    AS $_$
    begin
      return query with held as materialized (
        select r.* from unnest($2, $3, $4, $5) with ordinality r (key, part, state, checksum, n)
        join children c using (key) where c.holder = $1 for share of c),
      written as (
        insert into states select key, part, state, checksum from held
        on conflict (key, part) do update set state = excluded.state, checksum = excluded.checksum)
      select n from held;
    end $_$;
CREATE TABLE supervisorring.changes (
    key bytea NOT NULL,
    member bigint NOT NULL,
    xid xid8 DEFAULT pg_current_xact_id() NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE supervisorring.children (
    key bytea NOT NULL,
    name bytea NOT NULL,
    spec bytea,
    holder bigint,
    claim bigint DEFAULT 0 NOT NULL,
    hop bigint DEFAULT 0 NOT NULL
)
WITH (fillfactor='80');
CREATE TABLE supervisorring.epochs (
    key bytea NOT NULL,
    epoch bigint NOT NULL,
    checksum bytea
);
CREATE TABLE supervisorring.members (
    id bigint NOT NULL,
    node text NOT NULL,
    expires timestamp with time zone NOT NULL,
    pooled boolean,
    cluster text
);
CREATE SEQUENCE supervisorring.next_claim
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE SEQUENCE supervisorring.next_epoch
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE supervisorring.receipts (
    member bigint NOT NULL,
    lap bigint NOT NULL,
    serial bigint NOT NULL,
    at timestamp with time zone NOT NULL
)
WITH (fillfactor='10');
CREATE TABLE supervisorring.repeats (
    request bytea NOT NULL,
    attempt bigint NOT NULL,
    at timestamp with time zone NOT NULL
);
CREATE TABLE supervisorring.side_rows (
    key bytea NOT NULL,
    part bytea NOT NULL,
    name bytea NOT NULL,
    due bigint NOT NULL,
    bytes bytea NOT NULL,
    checksum bytea NOT NULL
);
CREATE TABLE supervisorring.states (
    key bytea NOT NULL,
    part bytea NOT NULL,
    state bytea NOT NULL,
    checksum bytea
)
WITH (fillfactor='70');
CREATE TABLE supervisorring.supervisorring_revision (
    revision integer NOT NULL
);
CREATE TABLE supervisorring.supervisorring_store (
    version integer NOT NULL,
    identity uuid NOT NULL
);
ALTER TABLE ONLY supervisorring.supervisorring_store REPLICA IDENTITY FULL;
COPY supervisorring.changes (key, member, xid, at) FROM stdin;
\\xab140724270dd28833c237a5bf049dac4c1091a90de00a91f4edb9d07afd29c9	814416662206955440	728	2027-01-05 14:23:08.123977+00
\\x0ab75215b935b7433875579a8a6f41bc7e9a4fe7bc5405db2539cbdf0f776bd2	814416662206955440	730	2027-01-05 14:23:08.129551+00
\\x3a436ae97c72ad8016f9e06fc73f2dbe59335666fedaa85a35b56b694cfce356	814416662206955440	732	2027-01-05 14:23:08.132464+00
\\xfb0a35a225037c2fe75210844da4b0f75669383a4600b6355a6a8d6ce592703f	814416662206955440	734	2027-01-05 14:23:08.135095+00
\\x85d38736a18b586713be296921418578c7fa7f853293c081bff68128a6ade5ba	814416662206955440	736	2027-01-05 14:23:08.139116+00
\\x9acfb9b5541bd29b43ab9d48a3c56cf549b44430fa7aa4fdc15bc58d3bd7d4bd	814416662206955440	738	2027-01-05 14:23:08.14213+00
\\x47f0f61687876906275053dac018bc6ad867e44ee111c3843c662f7e457904fb	814416662206955440	740	2027-01-05 14:23:08.144762+00
\\x717c57a72093f68461dd23272f48337a618e170110ee1863e6fb959b62b60e29	814416662206955440	742	2027-01-05 14:23:08.147178+00
\\x93effc70127d0988240aae1bead3374b794f35543a4f2dbf936e209a359fbf47	814416662206955440	744	2027-01-05 14:23:08.149598+00
\\xc87603b67e57afbb17797469806973f1deb94e8ac6a7808cf811eca393d8fe90	814416662206955440	746	2027-01-05 14:23:08.151902+00
\\xf3fe8cd838d60cf37c7a5ff5b6bb29ee7dff3df9f951f16efd8cd40e2e3354f0	814416662206955440	748	2027-01-05 14:23:08.153715+00
\\x0586164ff6e2797538e7e2a25b1abdad0f743f7c0c2b7e52f5cf759925ec8531	814416662206955440	750	2027-01-05 14:23:08.155614+00
\.
COPY supervisorring.children (key, name, spec, holder, claim, hop) FROM stdin;
\\xab140724270dd28833c237a5bf049dac4c1091a90de00a91f4edb9d07afd29c9	\\x836802770a73746f7265645f7375706101	\\x837400000002770269646101770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	1	0
\\x0ab75215b935b7433875579a8a6f41bc7e9a4fe7bc5405db2539cbdf0f776bd2	\\x836802770a73746f7265645f7375706102	\\x837400000002770269646102770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	2	0
\\x3a436ae97c72ad8016f9e06fc73f2dbe59335666fedaa85a35b56b694cfce356	\\x836802770a73746f7265645f7375706103	\\x837400000002770269646103770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	3	0
\\xfb0a35a225037c2fe75210844da4b0f75669383a4600b6355a6a8d6ce592703f	\\x836802770a73746f7265645f7375706104	\\x837400000002770269646104770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	4	0
\\x85d38736a18b586713be296921418578c7fa7f853293c081bff68128a6ade5ba	\\x836802770a73746f7265645f7375706105	\\x837400000002770269646105770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	5	0
\\x9acfb9b5541bd29b43ab9d48a3c56cf549b44430fa7aa4fdc15bc58d3bd7d4bd	\\x836802770a73746f7265645f7375706106	\\x837400000002770269646106770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	6	0
\\x47f0f61687876906275053dac018bc6ad867e44ee111c3843c662f7e457904fb	\\x836802770a73746f7265645f7375706107	\\x837400000002770269646107770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	7	0
\\x717c57a72093f68461dd23272f48337a618e170110ee1863e6fb959b62b60e29	\\x836802770a73746f7265645f7375706108	\\x837400000002770269646108770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	8	0
\\x93effc70127d0988240aae1bead3374b794f35543a4f2dbf936e209a359fbf47	\\x836802770a73746f7265645f7375706109	\\x837400000002770269646109770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	9	0
\\xc87603b67e57afbb17797469806973f1deb94e8ac6a7808cf811eca393d8fe90	\\x836802770a73746f7265645f737570610a	\\x83740000000277026964610a770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	10	0
\\xf3fe8cd838d60cf37c7a5ff5b6bb29ee7dff3df9f951f16efd8cd40e2e3354f0	\\x836802770a73746f7265645f737570610b	\\x83740000000277026964610b770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	11	0
\\x0586164ff6e2797538e7e2a25b1abdad0f743f7c0c2b7e52f5cf759925ec8531	\\x836802770a73746f7265645f737570610c	\\x83740000000277026964610c770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	814416662206955440	12	0
\.
COPY supervisorring.epochs (key, epoch, checksum) FROM stdin;
\\xab140724270dd28833c237a5bf049dac4c1091a90de00a91f4edb9d07afd29c9	1799158988059304	\\x65c8efcad7ad8340
\\x0ab75215b935b7433875579a8a6f41bc7e9a4fe7bc5405db2539cbdf0f776bd2	1799158988059305	\\x0510dbef6271b35c
\\x3a436ae97c72ad8016f9e06fc73f2dbe59335666fedaa85a35b56b694cfce356	1799158988059306	\\x683b7aacbfbc3b97
\\xfb0a35a225037c2fe75210844da4b0f75669383a4600b6355a6a8d6ce592703f	1799158988059307	\\x9746542b8ca4fc24
\\x85d38736a18b586713be296921418578c7fa7f853293c081bff68128a6ade5ba	1799158988059308	\\x0a5b45a05e4ecad7
\\x9acfb9b5541bd29b43ab9d48a3c56cf549b44430fa7aa4fdc15bc58d3bd7d4bd	1799158988059309	\\x1211bff956662b33
\\x47f0f61687876906275053dac018bc6ad867e44ee111c3843c662f7e457904fb	1799158988059310	\\x19d8dfa8142d41c1
\\x717c57a72093f68461dd23272f48337a618e170110ee1863e6fb959b62b60e29	1799158988059311	\\xf4979ef865f5ae71
\\x93effc70127d0988240aae1bead3374b794f35543a4f2dbf936e209a359fbf47	1799158988059312	\\xea59cd5b3e923c15
\\xc87603b67e57afbb17797469806973f1deb94e8ac6a7808cf811eca393d8fe90	1799158988059313	\\x38c1b662c2601af6
\\xf3fe8cd838d60cf37c7a5ff5b6bb29ee7dff3df9f951f16efd8cd40e2e3354f0	1799158988059314	\\xe12974c060ce2ba2
\\x0586164ff6e2797538e7e2a25b1abdad0f743f7c0c2b7e52f5cf759925ec8531	1799158988059315	\\xbb6f4c82c372ad86
\.
COPY supervisorring.members (id, node, expires, pooled, cluster) FROM stdin;
814416662206955440	store1@127.0.0.1	2027-01-05 14:23:13.059997+00	f	
\.
COPY supervisorring.receipts (member, lap, serial, at) FROM stdin;
814416662206955440	0	40	2027-01-05 14:23:08.174773+00
\.
COPY supervisorring.repeats (request, attempt, at) FROM stdin;
\.
COPY supervisorring.side_rows (key, part, name, due, bytes, checksum) FROM stdin;
\.
COPY supervisorring.states (key, part, state, checksum) FROM stdin;
\\xab140724270dd28833c237a5bf049dac4c1091a90de00a91f4edb9d07afd29c9	\\x836a	\\x836101	\\x44e2927bf63c4f1e
\\x0ab75215b935b7433875579a8a6f41bc7e9a4fe7bc5405db2539cbdf0f776bd2	\\x836a	\\x836101	\\x8dd34b88045b9b9f
\\x3a436ae97c72ad8016f9e06fc73f2dbe59335666fedaa85a35b56b694cfce356	\\x836a	\\x836101	\\xe32131a7068feb40
\\xfb0a35a225037c2fe75210844da4b0f75669383a4600b6355a6a8d6ce592703f	\\x836a	\\x836101	\\xba86e4fbf0f6606b
\\x85d38736a18b586713be296921418578c7fa7f853293c081bff68128a6ade5ba	\\x836a	\\x836101	\\x7b2a1cfde16207cb
\\x9acfb9b5541bd29b43ab9d48a3c56cf549b44430fa7aa4fdc15bc58d3bd7d4bd	\\x836a	\\x836101	\\xdae9ba1b5129771e
\\x47f0f61687876906275053dac018bc6ad867e44ee111c3843c662f7e457904fb	\\x836a	\\x836101	\\xccfd580498242a1b
\\x717c57a72093f68461dd23272f48337a618e170110ee1863e6fb959b62b60e29	\\x836a	\\x836101	\\x5f60f44df09dfbe5
\\x93effc70127d0988240aae1bead3374b794f35543a4f2dbf936e209a359fbf47	\\x836a	\\x836101	\\xa781d9deee1dc14b
\\xc87603b67e57afbb17797469806973f1deb94e8ac6a7808cf811eca393d8fe90	\\x836a	\\x836101	\\x743618faa76415fb
\\xf3fe8cd838d60cf37c7a5ff5b6bb29ee7dff3df9f951f16efd8cd40e2e3354f0	\\x836a	\\x836101	\\xce6100d763fce45f
\\x0586164ff6e2797538e7e2a25b1abdad0f743f7c0c2b7e52f5cf759925ec8531	\\x836a	\\x836101	\\x26980187e4f0bcab
\.
COPY supervisorring.supervisorring_revision (revision) FROM stdin;
2
\.
COPY supervisorring.supervisorring_store (version, identity) FROM stdin;
2	9da4b193-66f3-4de4-a849-9f5d951473f4
\.
SELECT pg_catalog.setval('supervisorring.next_claim', 12, true);
SELECT pg_catalog.setval('supervisorring.next_epoch', 1799158988059315, true);
ALTER TABLE ONLY supervisorring.changes
    ADD CONSTRAINT changes_pkey PRIMARY KEY (xid, key);
ALTER TABLE ONLY supervisorring.children
    ADD CONSTRAINT children_pkey PRIMARY KEY (key);
ALTER TABLE ONLY supervisorring.epochs
    ADD CONSTRAINT epochs_pkey PRIMARY KEY (key);
ALTER TABLE ONLY supervisorring.members
    ADD CONSTRAINT members_pkey PRIMARY KEY (id);
ALTER TABLE ONLY supervisorring.receipts
    ADD CONSTRAINT receipts_pkey PRIMARY KEY (member, lap);
ALTER TABLE ONLY supervisorring.repeats
    ADD CONSTRAINT repeats_pkey PRIMARY KEY (request);
ALTER TABLE ONLY supervisorring.side_rows
    ADD CONSTRAINT side_rows_pkey PRIMARY KEY (key, part, name);
ALTER TABLE ONLY supervisorring.states
    ADD CONSTRAINT states_pkey PRIMARY KEY (key, part);
CREATE INDEX changes_by_time ON supervisorring.changes USING btree (at);
CREATE INDEX children_with_specs ON supervisorring.children USING btree (key) WHERE (spec IS NOT NULL);
CREATE INDEX side_rows_by_due ON supervisorring.side_rows USING btree (due, key, part, name) WHERE (due <> 0);
CREATE TRIGGER changed_by_revision_0 AFTER INSERT OR DELETE OR UPDATE OF spec, claim ON supervisorring.children FOR EACH ROW WHEN ((current_setting('supervisorring.schema'::text, true) <> ''::text)) EXECUTE FUNCTION supervisorring.record_change();
CREATE TRIGGER changed_by_revision_0 AFTER INSERT OR UPDATE OF epoch ON supervisorring.epochs FOR EACH ROW WHEN ((current_setting('supervisorring.schema'::text, true) <> ''::text)) EXECUTE FUNCTION supervisorring.record_change();
CREATE TRIGGER written_by_revision_0 AFTER UPDATE OF epoch ON supervisorring.epochs FOR EACH ROW WHEN (((new.checksum = old.checksum) AND (current_setting('supervisorring.schema'::text, true) <> ''::text))) EXECUTE FUNCTION supervisorring.forget_checksum();
CREATE TRIGGER written_by_revision_0 AFTER UPDATE OF state ON supervisorring.states FOR EACH ROW WHEN (((new.checksum = old.checksum) AND (current_setting('supervisorring.schema'::text, true) <> ''::text))) EXECUTE FUNCTION supervisorring.forget_checksum();
ALTER TABLE ONLY supervisorring.epochs
    ADD CONSTRAINT epochs_key_fkey FOREIGN KEY (key) REFERENCES supervisorring.children(key) ON DELETE CASCADE;
ALTER TABLE ONLY supervisorring.side_rows
    ADD CONSTRAINT side_rows_key_part_fkey FOREIGN KEY (key, part) REFERENCES supervisorring.states(key, part) ON DELETE CASCADE;
ALTER TABLE ONLY supervisorring.states
    ADD CONSTRAINT states_key_fkey FOREIGN KEY (key) REFERENCES supervisorring.children(key) ON DELETE CASCADE;
