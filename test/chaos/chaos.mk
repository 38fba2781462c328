# Real nodes under faults, with a checker of their history. test/chaos/README.md lists the options.

.PHONY: chaos chaos-client chaos-crashes chaos-kills deploys test-chaos test-deploys test-upgrade

# A checkout that BUILT names is tested as it is.
chaos chaos-crashes chaos-kills deploys test-chaos test-deploys test-upgrade: $(if $(BUILT),,erl)

chaos test-chaos test-deploys: chaos-client
chaos-client: configure-tests
	@cmake --build $(BUILD) -j $(JOBS) --target chaos_client

chaos: ## inject faults into real nodes, with fresh seeds
	@JOBS=$(JOBS) test/chaos/run.sh chaos

chaos-crashes: ## let C++ code crash and loop, with fresh seeds
	@CLASS=crashes SEEDS=$(or $(SEEDS),$(if $(SEED),1,30)) JOBS=$(JOBS) test/chaos/run.sh chaos

# Calls to children on demand, with each store. `make test-all` runs three kills.
chaos-kills: ## kill members under calls to servers
	@KILLS=$(or $(KILLS),100) test/system/ct/run.sh server_kills_SUITE

# A year of deploys with each store: make deploys REPLACEMENTS=365 STATES=100000.
deploys: ## take the README's release through many deploys
	@test/chaos/run.sh deploys

# test/system_tests.cmake has the seeds.
test-chaos test-deploys: ## run all fixed seeds of that kind
	@$(CTEST) -R '^$(@:test-%=%)'

test-upgrade: ## upgrade from the last release under load
	@JOBS=$(JOBS) test/chaos/run.sh upgrade
