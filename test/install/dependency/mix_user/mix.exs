defmodule MixUser.MixProject do
  use Mix.Project

  def project do
    dependency = {:supervisorring, git: System.fetch_env!("SUPERVISORRING_URL"), branch: "main"}
    [app: :mix_user, version: "1.0.0", elixir: "~> 1.14", deps: [dependency]]
  end

  def application, do: [extra_applications: [:logger]]
end
