// Workers that need a symbol which the program had in another release.
namespace supervisorring {
extern int of_another_release;
}

extern "C" int supervisorring_workers_abi() { return supervisorring::of_another_release; }
