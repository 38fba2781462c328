# Real nodes under faults, with a checker of their history. test/chaos/README.md lists the options.

.PHONY: chaos chaos-kills test-chaos test-upgrade earlier-release

# A checkout that BUILT names is tested as it is.
chaos chaos-kills test-chaos test-upgrade: $(if $(BUILT),,erl)

chaos:
	@JOBS=$(JOBS) test/chaos/run.sh chaos

# Calls to children on demand, with each store. `make test` runs three kills.
chaos-kills:
	@KILLS=$(or $(KILLS),100) test/ct/run.sh server_kills_SUITE

# These seeds include every event. The last one replaces all members of a large store.
test-chaos:
	@test/chaos/run.sh unit
	@JOBS=$(JOBS) SEED=428 SEEDS=14 test/chaos/run.sh chaos
	@JOBS=$(JOBS) SEED=2964 SEEDS=2 POLICY=quorum test/chaos/run.sh chaos
	@JOBS=$(JOBS) SEED=104 SEEDS=4 STORE=postgres test/chaos/run.sh chaos
	@SEED=83 EVENTS=replace STATES=200000 KINDS=mixed_on_demand test/chaos/run.sh chaos

test-upgrade:
	@JOBS=$(JOBS) test/chaos/run.sh upgrade

earlier-release:
	@test/chaos/run.sh earlier
