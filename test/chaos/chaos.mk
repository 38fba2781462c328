# Real nodes under faults, with a checker of their history. test/chaos/README.md lists the options.

.PHONY: chaos chaos-client deploys test-upgrade

# A checkout that BUILT names is tested as it is.
chaos deploys test-upgrade: $(if $(BUILT),,erl)

chaos-client: configure-tests
	@cmake --build $(BUILD) -j $(JOBS) --target chaos_client

chaos: chaos-client ## inject faults into real nodes, with fresh seeds
	@JOBS=$(JOBS) test/chaos/run.sh chaos

# A year of deploys with each store: make deploys REPLACEMENTS=365 STATES=100000.
deploys: ## take the README's release through many deploys
	@test/chaos/run.sh deploys

test-upgrade: ## upgrade from the last release under load
	@JOBS=$(JOBS) test/chaos/run.sh upgrade
