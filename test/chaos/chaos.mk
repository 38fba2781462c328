# Real nodes under faults, with a checker of their history. test/chaos/README.md lists the options.

.PHONY: chaos test-chaos test-upgrade

# A checkout that BUILT names is tested as it is.
chaos test-chaos test-upgrade: $(if $(BUILT),,erl)

chaos:
	@JOBS=$(JOBS) test/chaos/run.sh chaos

# These seeds include every event.
test-chaos:
	@test/chaos/run.sh unit
	@JOBS=$(JOBS) SEED=428 SEEDS=14 test/chaos/run.sh chaos
	@JOBS=$(JOBS) SEED=104 SEEDS=4 STORE=postgres test/chaos/run.sh chaos

test-upgrade:
	@JOBS=$(JOBS) test/chaos/run.sh upgrade
