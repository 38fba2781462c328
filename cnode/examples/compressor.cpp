// A worker that compresses a file with zstd, and streams the result while it reads:
//
//     Supervisorring.stream(Compressors, 1, {:compress, "access.log", level: 9})
//     |> Enum.into(File.stream!("access.log.zst"))
#include <supervisorring/actor_asio.h>
#include <zstd.h>

#include <fstream>

using namespace supervisorring;

struct Options {
  int level = 3;
};
SR_KEYWORDS(Options, level);

struct Totals {
  std::int64_t files = 0;
};
SR_STATE(Totals, 1, files);

struct Compressor : Actor<Compressor, Totals> {
  std::int64_t files() const { return state.files; }

  // Each block becomes a frame, and a sequence of frames is a zstd file.
  Task<> compress(Stream<Binary> out, std::string path, Options options) {
    std::ifstream file(path, std::ios::binary);
    std::vector<char> block(1 << 20);
    while (!file.eof()) {
      std::string frame(ZSTD_compressBound(block.size()), '\0');
      const std::size_t size = co_await offload([&] {
        file.read(block.data(), std::ssize(block));
        return ZSTD_compress(frame.data(), frame.size(), block.data(), file.gcount(),
                             options.level);
      });
      if (file.fail() && !file.eof()) co_return out.fail(tuple(atom("cannot_read"), binary(path)));
      if (ZSTD_isError(size) != 0) co_return out.fail(binary(ZSTD_getErrorName(size)));
      frame.resize(size);
      co_await out.emit(Binary::adopt(std::move(frame)));
    }
    ++state.files;
  }
};
SR_HANDLERS(Compressor, files, compress);

SUPERVISORRING_WORKERS(registry) { registry.add<Compressor>("Elixir.Compressor"); }
