import com.ericsson.otp.erlang.*;

// A Jinterface node. It answers calls to `service` with its pid, and a call that names a node with
// the results of a ping and a remote procedure call there.
public class Service {
  public static void main(String[] arguments) throws Exception {
    OtpNode node = new OtpNode(arguments[0], arguments[1]);
    OtpMbox box = node.createMbox("service");
    System.out.println("ready");
    while (true) {
      OtpErlangTuple call = (OtpErlangTuple) box.receive();
      OtpErlangTuple from = (OtpErlangTuple) call.elementAt(1);
      String request = ((OtpErlangAtom) call.elementAt(2)).atomValue();
      OtpErlangObject reply = request.equals("pid") ? box.self() : visit(node, request);
      box.send((OtpErlangPid) from.elementAt(0), tuple(from.elementAt(1), reply));
    }
  }

  static OtpErlangObject visit(OtpNode node, String peer) throws Exception {
    OtpSelf client = new OtpSelf("client_" + node.node(), node.cookie());
    OtpConnection connection = client.connect(new OtpPeer(peer));
    // A greeting has time to arrive, and would be taken for the reply.
    Thread.sleep(100);
    connection.sendRPC("erlang", "node", new OtpErlangList());
    OtpErlangObject reply = connection.receive(20000);
    connection.close();
    return tuple(new OtpErlangBoolean(node.ping(peer, 20000)), reply);
  }

  static OtpErlangTuple tuple(OtpErlangObject... elements) {
    return new OtpErlangTuple(elements);
  }
}
