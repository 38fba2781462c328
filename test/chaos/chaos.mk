# Real nodes under faults, with a checker of their history. test/chaos/README.md lists the options.

.PHONY: chaos chaos-kills deploys test-chaos test-deploys test-upgrade

# A checkout that BUILT names is tested as it is.
chaos chaos-kills deploys test-chaos test-deploys test-upgrade: $(if $(BUILT),,erl)

chaos:
	@JOBS=$(JOBS) test/chaos/run.sh chaos

# Calls to children on demand, with each store. `make test` runs three kills.
chaos-kills:
	@KILLS=$(or $(KILLS),100) test/ct/run.sh server_kills_SUITE

# A year of deploys with each store: make deploys REPLACEMENTS=365 STATES=100000.
deploys:
	@test/chaos/run.sh deploys

# Every kind of deploy once with each store. Then chaos seeds with deploys and with damage.
test-deploys:
	@SEED=1 REPLACEMENTS=14 STATES=2000 test/chaos/run.sh deploys
	@JOBS=$(JOBS) SEED=1824 SEEDS=2 test/chaos/run.sh chaos

# These seeds include most faults. The last one replaces all members of a large store.
test-chaos:
	@test/chaos/run.sh unit
	@JOBS=$(JOBS) SEED=428 SEEDS=14 test/chaos/run.sh chaos
	@JOBS=$(JOBS) SEED=2964 SEEDS=2 POLICY=quorum BANK=1 test/chaos/run.sh chaos
	@JOBS=$(JOBS) SEED=104 SEEDS=2 STORE=postgres test/chaos/run.sh chaos
	@JOBS=$(JOBS) SEED=106 SEEDS=2 STORE=postgres BANK=1 test/chaos/run.sh chaos
	@JOBS=$(JOBS) SEED=1 SEEDS=2 POLICY=quorum EVENTS=kill_c_nodes test/chaos/run.sh chaos
	@SEED=83 EVENTS=replace STATES=200000 KINDS=mixed_on_demand test/chaos/run.sh chaos
	@SEED=5100012 STATES=0 test/chaos/run.sh chaos

test-upgrade:
	@JOBS=$(JOBS) test/chaos/run.sh upgrade
