# The toolchain for ARM64 Linux, with the compiler and the libraries that `make static-arm64` gets.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
cmake_path(SET builds NORMALIZE ${CMAKE_CURRENT_LIST_DIR}/../../../_build)
set(CMAKE_C_COMPILER ${builds}/arm64-gcc/bin/aarch64-conda-linux-gnu-gcc)
set(CMAKE_CXX_COMPILER ${builds}/arm64-gcc/bin/aarch64-conda-linux-gnu-g++)

set(CMAKE_SYSROOT ${builds}/arm64/sysroot)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)

# This compiler does not know Debian's folders for each CPU.
set(CMAKE_LIBRARY_ARCHITECTURE aarch64-linux-gnu)
set(CMAKE_C_FLAGS_INIT "-idirafter ${CMAKE_SYSROOT}/usr/include/aarch64-linux-gnu")
set(CMAKE_CXX_FLAGS_INIT ${CMAKE_C_FLAGS_INIT})
set(libraries ${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu)
set(CMAKE_EXE_LINKER_FLAGS_INIT
  "-B${libraries} -Wl,-rpath-link,${libraries}:${CMAKE_SYSROOT}/lib/aarch64-linux-gnu")
# The tests need the libstdc++ of this compiler.
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -L ${CMAKE_SYSROOT}
  -E LD_LIBRARY_PATH=${builds}/arm64/cnode/program/cli/lib)
