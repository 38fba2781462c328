// `mix supervisorring.test` links this into each library of tests, which hides its `main`.
int main(int argc, char** argv);

__attribute__((visibility("default"))) int supervisorring_test_main(int argc, char** argv) {
  return main(argc, argv);
}
