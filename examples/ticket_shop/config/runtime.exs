import Config

# A deploy must not replace this directory.
if config_env() == :prod do
  config :supervisorring, data_dir: System.fetch_env!("DATA_DIR")
end
