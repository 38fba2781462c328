import Config

# Connected nodes form one ring. In production, two of the three must be up.
config :supervisorring,
  join: :connected,
  partitions: :quorum,
  cluster_size: if(config_env() == :prod, do: 3, else: 1)
