SELECT pg_catalog.set_config('search_path', '', false);
CREATE SCHEMA supervisorring;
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
    expires timestamp with time zone NOT NULL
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
COPY supervisorring.children (key, name, spec, holder, claim, hop) FROM stdin;
\\xab140724270dd28833c237a5bf049dac4c1091a90de00a91f4edb9d07afd29c9	\\x836802770a73746f7265645f7375706101	\\x837400000002770269646101770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	1	0
\\x0ab75215b935b7433875579a8a6f41bc7e9a4fe7bc5405db2539cbdf0f776bd2	\\x836802770a73746f7265645f7375706102	\\x837400000002770269646102770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	2	0
\\x3a436ae97c72ad8016f9e06fc73f2dbe59335666fedaa85a35b56b694cfce356	\\x836802770a73746f7265645f7375706103	\\x837400000002770269646103770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	3	0
\\xfb0a35a225037c2fe75210844da4b0f75669383a4600b6355a6a8d6ce592703f	\\x836802770a73746f7265645f7375706104	\\x837400000002770269646104770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	4	0
\\x85d38736a18b586713be296921418578c7fa7f853293c081bff68128a6ade5ba	\\x836802770a73746f7265645f7375706105	\\x837400000002770269646105770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	5	0
\\x9acfb9b5541bd29b43ab9d48a3c56cf549b44430fa7aa4fdc15bc58d3bd7d4bd	\\x836802770a73746f7265645f7375706106	\\x837400000002770269646106770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	6	0
\\x47f0f61687876906275053dac018bc6ad867e44ee111c3843c662f7e457904fb	\\x836802770a73746f7265645f7375706107	\\x837400000002770269646107770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	7	0
\\x717c57a72093f68461dd23272f48337a618e170110ee1863e6fb959b62b60e29	\\x836802770a73746f7265645f7375706108	\\x837400000002770269646108770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	8	0
\\x93effc70127d0988240aae1bead3374b794f35543a4f2dbf936e209a359fbf47	\\x836802770a73746f7265645f7375706109	\\x837400000002770269646109770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	9	0
\\xc87603b67e57afbb17797469806973f1deb94e8ac6a7808cf811eca393d8fe90	\\x836802770a73746f7265645f737570610a	\\x83740000000277026964610a770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	10	0
\\xf3fe8cd838d60cf37c7a5ff5b6bb29ee7dff3df9f951f16efd8cd40e2e3354f0	\\x836802770a73746f7265645f737570610b	\\x83740000000277026964610b770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	11	0
\\x0586164ff6e2797538e7e2a25b1abdad0f743f7c0c2b7e52f5cf759925ec8531	\\x836802770a73746f7265645f737570610c	\\x83740000000277026964610c770573746172746803770c736176696e675f6368696c64770a73746172745f6c696e6b6a	1749418662746019069	12	0
\.
COPY supervisorring.epochs (key, epoch, checksum) FROM stdin;
\\xab140724270dd28833c237a5bf049dac4c1091a90de00a91f4edb9d07afd29c9	1	\\x1f9e4d748a2de23a
\\x0ab75215b935b7433875579a8a6f41bc7e9a4fe7bc5405db2539cbdf0f776bd2	2	\\x7d0aff95bf121bda
\\x3a436ae97c72ad8016f9e06fc73f2dbe59335666fedaa85a35b56b694cfce356	3	\\x14296bb9fe020959
\\xfb0a35a225037c2fe75210844da4b0f75669383a4600b6355a6a8d6ce592703f	4	\\x4bc08d9f5d601d34
\\x85d38736a18b586713be296921418578c7fa7f853293c081bff68128a6ade5ba	5	\\xfdcf496cf1d32083
\\x9acfb9b5541bd29b43ab9d48a3c56cf549b44430fa7aa4fdc15bc58d3bd7d4bd	6	\\x9906f0206da37f86
\\x47f0f61687876906275053dac018bc6ad867e44ee111c3843c662f7e457904fb	7	\\xd33a12b22848bc57
\\x717c57a72093f68461dd23272f48337a618e170110ee1863e6fb959b62b60e29	8	\\x8ab40d6d9d96c619
\\x93effc70127d0988240aae1bead3374b794f35543a4f2dbf936e209a359fbf47	9	\\xfcded7da26688264
\\xc87603b67e57afbb17797469806973f1deb94e8ac6a7808cf811eca393d8fe90	10	\\xcfa6920ed36174d7
\\xf3fe8cd838d60cf37c7a5ff5b6bb29ee7dff3df9f951f16efd8cd40e2e3354f0	11	\\xc91e1f52d3e76e96
\\x0586164ff6e2797538e7e2a25b1abdad0f743f7c0c2b7e52f5cf759925ec8531	12	\\xa53e0cdbe48177cd
\.
COPY supervisorring.members (id, node, expires) FROM stdin;
1749418662746019069	store1@127.0.0.1	2026-12-27 20:35:08.22975+00
\.
COPY supervisorring.repeats (request, attempt, at) FROM stdin;
\.
COPY supervisorring.side_rows (key, part, name, due, bytes, checksum) FROM stdin;
\\xab140724270dd28833c237a5bf049dac4c1091a90de00a91f4edb9d07afd29c9	\\x836a	\\x61	1000	\\x62	\\x901431ed1e0d885a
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
1
\.
COPY supervisorring.supervisorring_store (version, identity) FROM stdin;
1	ca1b41ec-1db3-4ca8-8232-8424f570735e
\.
SELECT pg_catalog.setval('supervisorring.next_claim', 12, true);
SELECT pg_catalog.setval('supervisorring.next_epoch', 12, true);
ALTER TABLE ONLY supervisorring.children
    ADD CONSTRAINT children_pkey PRIMARY KEY (key);
ALTER TABLE ONLY supervisorring.epochs
    ADD CONSTRAINT epochs_pkey PRIMARY KEY (key);
ALTER TABLE ONLY supervisorring.members
    ADD CONSTRAINT members_pkey PRIMARY KEY (id);
ALTER TABLE ONLY supervisorring.repeats
    ADD CONSTRAINT repeats_pkey PRIMARY KEY (request);
ALTER TABLE ONLY supervisorring.side_rows
    ADD CONSTRAINT side_rows_pkey PRIMARY KEY (key, part, name);
ALTER TABLE ONLY supervisorring.states
    ADD CONSTRAINT states_pkey PRIMARY KEY (key, part);
CREATE INDEX side_rows_by_due ON supervisorring.side_rows USING btree (due, key, part, name) WHERE (due <> 0);
CREATE TRIGGER written_by_revision_0 AFTER UPDATE OF epoch ON supervisorring.epochs FOR EACH ROW WHEN (((new.checksum = old.checksum) AND (current_setting('supervisorring.schema'::text, true) <> ''::text))) EXECUTE FUNCTION supervisorring.forget_checksum();
CREATE TRIGGER written_by_revision_0 AFTER UPDATE OF state ON supervisorring.states FOR EACH ROW WHEN (((new.checksum = old.checksum) AND (current_setting('supervisorring.schema'::text, true) <> ''::text))) EXECUTE FUNCTION supervisorring.forget_checksum();
ALTER TABLE ONLY supervisorring.epochs
    ADD CONSTRAINT epochs_key_fkey FOREIGN KEY (key) REFERENCES supervisorring.children(key) ON DELETE CASCADE;
ALTER TABLE ONLY supervisorring.side_rows
    ADD CONSTRAINT side_rows_key_part_fkey FOREIGN KEY (key, part) REFERENCES supervisorring.states(key, part) ON DELETE CASCADE;
ALTER TABLE ONLY supervisorring.states
    ADD CONSTRAINT states_key_fkey FOREIGN KEY (key) REFERENCES supervisorring.children(key) ON DELETE CASCADE;
